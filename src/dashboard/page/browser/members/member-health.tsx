/** The health sections of a member's page. */

import type { JSX } from "preact";
import { type MemberFailure, refusalMeaning } from "../../../../base/cluster/member-failure.ts";
import { healthTag, maintenanceOf } from "../../../../base/cluster/services.ts";
import type { CheckView } from "../../../../rpc/checks.ts";
import { instanceKey, servicesOf } from "../../../../services/instances.ts";
import type { Member, MemberState } from "../../../shared/member.ts";
import { omitIds } from "../../shown-instances.ts";
import type { MemberDetails } from "../api.ts";
import { useFetched, WhenFetched } from "../parts/fetched.tsx";
import { MemberLink } from "../parts/member-link.tsx";
import { Timestamp } from "../parts/moment.tsx";
import { Output } from "../parts/output-view.tsx";
import { useRows } from "../parts/rows.tsx";
import { StateMark } from "../parts/state-mark.tsx";
import { BehindNotes } from "../services/behind-notes.tsx";
import { InstancesOfMember } from "../services/instances.tsx";

const causes: Readonly<Record<MemberFailure["cause"], string>> = {
  refused: `Connection refused: ${refusalMeaning}.`,
  "no-answer": "No answer: its host or the network is down, or its agent hangs.",
  unknown: "Unknown: it answered when this agent tried.",
};
const checksAtFirst = 20;
const checkStates: Readonly<Record<string, MemberState>> = { up: "alive", down: "unhealthy" };

/** Shows a member's failure, maintenance, services and checks. */
export function MemberHealth({ member }: { readonly member: Member }): JSX.Element {
  const services = servicesOf(member);
  const maintenance = maintenanceOf(member);
  const hasChecks = healthTag in member.tags || services.some(({ health }) => health !== "unchecked");
  return (
    <>
      {member.status === "failed" && <Failure member={member} />}
      <BehindNotes instances={services} />
      {maintenance !== undefined && (
        <section>
          <h2>In maintenance</h2>
          <p class="text">{maintenance || "No reason was given."}</p>
        </section>
      )}
      {member.status === "alive" && hasChecks && <Checks member={member} />}
      {member.outdated && <p class="problem text">Cannot fetch its instances: {member.outdated}</p>}
      {services.length > 0 && (
        <section>
          <h2>Services</h2>
          <InstancesOfMember instances={services} />
        </section>
      )}
    </>
  );
}

function Failure({ member: { name, unlistedSinceMs } }: { readonly member: Member }): JSX.Element {
  const answer = useFetched<MemberDetails>(`/v1/members/${encodeURIComponent(name)}`);
  return (
    <section aria-labelledby="failure">
      <h2 id="failure">Why it failed</h2>
      <WhenFetched answer={answer}>
        {({ failure }) =>
          failure ? (
            <FailureEvidence failure={failure} />
          ) : (
            <p class="muted">The agent has no record of this failure. Its log may have.</p>
          )
        }
      </WhenFetched>
      {unlistedSinceMs !== undefined && (
        <p class="muted">The agent has not listed it since a restart. The dashboard remembers it for 24 hours.</p>
      )}
    </section>
  );
}

function FailureEvidence({
  failure: { accusers, atMs, cause, causeMs, declaredBy },
}: {
  readonly failure: MemberFailure;
}): JSX.Element {
  const steps = [
    ...accusers.map((accuser, i) => ({ ...accuser, title: i === 0 ? "Reported by" : "Confirmed by" })),
    { name: declaredBy, sinceMs: atMs, title: "Marked failed by" },
  ];
  return (
    <dl>
      <div>
        <dt>Cause</dt>
        <dd>
          {causes[cause]} <Timestamp timeMs={causeMs} />
        </dd>
      </div>
      {steps.map(({ name, sinceMs, title }) => (
        <div key={title + name}>
          <dt>{title}</dt>
          <dd>
            <MemberLink name={name} /> <Timestamp timeMs={sinceMs} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

function Checks({ member }: { readonly member: Member }): JSX.Element {
  const { name } = member;
  const answer = useFetched<{ readonly checks: readonly CheckView[] }>(`/v1/checks/${encodeURIComponent(name)}`, {
    againMs: (last) => (last === undefined ? 30_000 : Math.max(3_000, 10 * last.checks.length)),
  });
  return (
    <section aria-labelledby="checks">
      <h2 id="checks">Health checks</h2>
      <WhenFetched answer={answer}>
        {({ checks }) =>
          checks.length === 0 ? (
            <p class="muted">Its agent runs no health checks.</p>
          ) : (
            <CheckRows checks={checks} member={member} />
          )
        }
      </WhenFetched>
    </section>
  );
}

/** In a long list, the checks that do not pass come first. */
function CheckRows({
  checks,
  member,
}: {
  readonly checks: readonly CheckView[];
  readonly member: Member;
}): JSX.Element {
  const instances = servicesOf(member);
  const rankOf = ({ state }: CheckView) => ["down", "warning", "starting", "up"].indexOf(state);
  const sorted = checks.length > checksAtFirst ? checks.toSorted((a, b) => rankOf(a) - rankOf(b)) : checks;
  const [shown, more] = useRows(sorted, checksAtFirst);
  return (
    <>
      <ul class="rows">
        {shown.map((check, i) => (
          <li key={`${i} ${check.name}`}>
            <StateMark state={checkStates[check.state] ?? "suspected"} label={check.state} />
            <span class="text">{omitIds(titleOf(check), instances)}</span>
            <span class="muted">
              {check.sinceMs > 0 && (
                <>
                  since <Timestamp timeMs={check.sinceMs} />
                </>
              )}
            </span>
            {check.result !== "" && <Output text={check.result} />}
            {check.output !== undefined && <Output text={check.output} />}
          </li>
        ))}
      </ul>
      {more}
    </>
  );
}

function titleOf({ id, name, service }: CheckView): string {
  const key = id === undefined ? name : instanceKey({ service, id });
  return key === name ? name : `${key}: ${name}`;
}
