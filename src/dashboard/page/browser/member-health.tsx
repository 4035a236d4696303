/** Why a member is not well. */

import type { JSX } from "preact";
import type { MemberFailure } from "../../../base/member-failure.ts";
import { healthTag, maintenanceOf } from "../../../base/services.ts";
import type { CheckView } from "../../../rpc/checks.ts";
import { servicesOf } from "../../../services/instances.ts";
import type { Member, MemberState } from "../member.ts";
import { Shown, useAnswer } from "./answer.tsx";
import type { MemberDetails } from "./api.ts";
import { MemberLink } from "./member-link.tsx";
import { Moment } from "./moment.tsx";
import { Output } from "./output-view.tsx";
import { Instances } from "./services-page.tsx";
import { StateMark } from "./state-mark.tsx";

const causes: Readonly<Record<MemberFailure["cause"], string>> = {
  refused: "Connection refused: its host is up, but no agent listens.",
  "no-answer": "No answer: its host or the network is down, or its agent hangs.",
  unknown: "Unknown: it answered when this agent tried.",
};
const checkStates: Readonly<Record<string, MemberState>> = { up: "alive", down: "unhealthy" };

/** Its failure, maintenance, services and checks. */
export function MemberHealth({ member }: { readonly member: Member }): JSX.Element {
  const services = servicesOf(member);
  const maintenance = maintenanceOf(member);
  const hasChecks = healthTag in member.tags || services.some(({ health }) => health !== "unchecked");
  return (
    <>
      {member.status === "failed" && <Failure member={member} />}
      {maintenance !== undefined && (
        <section>
          <h2>In maintenance</h2>
          <p class="text">{maintenance || "No reason was given."}</p>
        </section>
      )}
      {member.status === "alive" && hasChecks && <Checks name={member.name} />}
      {services.length > 0 && (
        <section>
          <h2>Services</h2>
          <Instances instances={services} atFirst={50} isOfMember />
        </section>
      )}
    </>
  );
}

function Failure({ member: { name, unlistedSinceMs } }: { readonly member: Member }): JSX.Element {
  const answer = useAnswer<MemberDetails>(`/v1/members/${encodeURIComponent(name)}`);
  return (
    <section aria-labelledby="failure">
      <h2 id="failure">Why it failed</h2>
      <Shown answer={answer}>
        {({ failure }) =>
          failure ? (
            <Evidence failure={failure} />
          ) : (
            <p class="muted">The agent has no record of this failure. Its log may have.</p>
          )
        }
      </Shown>
      {unlistedSinceMs !== undefined && (
        <p class="muted">The agent has not listed it since a restart. The dashboard remembers it for 24 hours.</p>
      )}
    </section>
  );
}

function Evidence({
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
          {causes[cause]} <Moment timeMs={causeMs} />
        </dd>
      </div>
      {steps.map(({ name, sinceMs, title }) => (
        <div key={title + name}>
          <dt>{title}</dt>
          <dd>
            <MemberLink name={name} /> <Moment timeMs={sinceMs} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

function Checks({ name }: { readonly name: string }): JSX.Element {
  const answer = useAnswer<{ readonly checks: readonly CheckView[] }>(`/v1/checks/${encodeURIComponent(name)}`, {
    againMs: (last) => (last === undefined ? 30_000 : 3_000),
  });
  return (
    <section aria-labelledby="checks">
      <h2 id="checks">Checks</h2>
      <Shown answer={answer}>
        {({ checks }) =>
          checks.length === 0 ? (
            <p class="muted">Its agent runs no checks.</p>
          ) : (
            <ul class="rows">
              {checks.map((check, i) => (
                <li key={`${i} ${check.name}`}>
                  <StateMark state={checkStates[check.state] ?? "suspected"} label={check.state} />
                  <span class="text">{check.name}</span>
                  <span class="muted">
                    {check.sinceMs > 0 && (
                      <>
                        since <Moment timeMs={check.sinceMs} />
                      </>
                    )}
                  </span>
                  {check.result !== "" && <Output text={check.result} />}
                  {check.output !== undefined && <Output text={check.output} />}
                </li>
              ))}
            </ul>
          )
        }
      </Shown>
    </section>
  );
}
