import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { failureTimes } from "../cluster-event.ts";
import { commonTags, describeFailing, type Member, stateOf, troubleStates } from "../member.ts";
import { sortMembers, writeFilter } from "../member-filter.ts";
import { useHistory } from "./answer.tsx";
import { MemberLink } from "./member-link.tsx";
import { Moment } from "./moment.tsx";
import { linkTo } from "./place.ts";
import { StateShape } from "./state-mark.tsx";

const rowsMax = 12;

interface TroubledProps {
  readonly members: readonly Member[];
}

/** Lists the members in trouble, the latest first, with the start of each trouble and the tags that they all share. */
export function Troubled({ members }: TroubledProps): JSX.Element {
  const { common, troubled } = useMemo(() => {
    const found = members.filter((member) => troubleStates.includes(stateOf(member)));
    return { common: commonTags(found, members), troubled: sortMembers(found, "state") };
  }, [members]);
  const failures = failureTimes(useHistory("topic=failures&text=failed&limit=20").value?.entries ?? []);
  const latest = troubled
    .map((member) => ({
      member,
      sinceMs: member.status === "failed" ? failures.get(member.name) : member.suspicion?.sinceMs,
    }))
    .sort((one, other) => (other.sinceMs ?? 0) - (one.sinceMs ?? 0));
  const rest = troubled.length - rowsMax;
  return (
    <section aria-labelledby="troubled">
      <h2 id="troubled">Members in trouble</h2>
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
        {latest.slice(0, rowsMax).map(({ member, sinceMs }) => (
          <li key={member.name}>
            <span class="cut">
              <StateShape state={stateOf(member)} /> <MemberLink name={member.name} />
            </span>
            <span class="text muted about">{describe(member)}</span>
            {sinceMs !== undefined && <Moment timeMs={sinceMs} isAge />}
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

function describe(member: Member): string {
  const { address, suspicion } = member;
  if (stateOf(member) === "unhealthy") return describeFailing(member);
  if (suspicion === undefined) return `Failed, ${address}`;
  const [first, ...others] = suspicion.accusers;
  return `Suspected by ${first?.name ?? "another member"}${others.length === 0 ? "" : ` and ${others.length} more`}`;
}
