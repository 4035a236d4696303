import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { maintenanceOf } from "../../../../base/cluster/services.ts";
import { abridge } from "../../../../base/text/abridge.ts";
import { servicesOf } from "../../../../services/instances.ts";
import { failureTimes } from "../../../shared/cluster-event.ts";
import { commonTags, describeFailing, type Member, stateOf, troubleStates } from "../../../shared/member.ts";
import type { RunEntry } from "../../../shared/run.ts";
import { nameWithVersions } from "../../../shared/services.ts";
import { sortMembers, writeFilter } from "../../member-filter.ts";
import { applyRunningDeploy, omitIds } from "../../shown-instances.ts";
import { useHistory } from "../parts/fetched.tsx";
import { MemberLink } from "../parts/member-link.tsx";
import { Timestamp } from "../parts/moment.tsx";
import { StateShape, stateLabels } from "../parts/state-mark.tsx";
import { linkTo } from "../place.ts";

/** A cluster with more members gets rows only for those in trouble. */
export const namedMembersMax = 12;

interface MemberSummaryProps {
  readonly members: readonly Member[];
  readonly deploys: readonly RunEntry[];
}

/** Lists the members, the latest trouble first, with the start of each trouble and the tags that the troubled share. */
export function MemberSummary({ deploys, members }: MemberSummaryProps): JSX.Element | null {
  const hasAll = members.length <= namedMembersMax;
  const { common, listed } = useMemo(() => {
    const found = members.filter((member) => troubleStates.includes(stateOf(member)));
    return { common: commonTags(found, members), listed: sortMembers(hasAll ? members : found, "state") };
  }, [members]);
  const failures = failureTimes(useHistory("topic=failures&text=failed&limit=20").value?.entries ?? []);
  const latest = listed
    .map((member) => ({
      member,
      sinceMs: member.status === "failed" ? failures.get(member.name) : member.suspicion?.sinceMs,
    }))
    .sort((one, other) => (other.sinceMs ?? 0) - (one.sinceMs ?? 0));
  const rest = listed.length - namedMembersMax;
  if (listed.length === 0) return null;
  return (
    <section aria-labelledby="troubled">
      <h2 id="troubled">{hasAll ? "Members" : "Members in trouble"}</h2>
      {common.length > 0 && (
        <p class="common">
          In common:{" "}
          {common.map(([tag, value]) => (
            <a key={tag} class="text" href={linkTo(["members"], writeFilter({ tag: `${tag}=${value}` }))}>
              {tag}={value}
            </a>
          ))}
        </p>
      )}
      <ul class="troubled">
        {latest.slice(0, namedMembersMax).map(({ member, sinceMs }) => (
          <li key={member.name}>
            <span class="cut">
              <StateShape state={stateOf(member)} /> <MemberLink name={member.name} />
            </span>
            <span class="text muted about">{describeMember(member, deploys)}</span>
            {sinceMs !== undefined && <Timestamp timeMs={sinceMs} isAge />}
          </li>
        ))}
      </ul>
      {rest > 0 && (
        <p class="more">
          <a href={linkTo(["members"], writeFilter({ states: troubleStates }))}>
            Show {rest.toLocaleString("en")} more
          </a>
        </p>
      )}
    </section>
  );
}

function describeMember(member: Member, deploys: readonly RunEntry[]): string {
  const state = stateOf(member);
  if (state === "unhealthy") return describeFailing(member, (key) => omitIds(key, servicesOf(member)));
  if (state === "suspected") {
    const [first, ...others] = member.suspicion?.accusers ?? [];
    return `Suspected by ${first?.name ?? "another member"}${others.length === 0 ? "" : ` and ${others.length} more`}`;
  }
  const about = state === "alive" || state === "behind" ? describeServices(member, deploys) : member.address;
  const detail = state === "maintenance" ? maintenanceOf(member) : about;
  return [stateLabels[state], detail].filter(Boolean).join(" · ");
}

/** "shop 1.2, blog" */
function describeServices(member: Member, deploys: readonly RunEntry[]): string {
  return abridge(nameWithVersions(deploys.reduce(applyRunningDeploy, servicesOf(member))), 4).join(", ");
}
