import type { JSX } from "preact";
import { isProgram } from "../../../../base/cluster/services.ts";
import { historyOf } from "../../../shared/cluster-event.ts";
import { clockTime } from "../../../shared/format.ts";
import { type Member, shownTags, stateOf } from "../../../shared/member.ts";
import { writeFilter } from "../../member-filter.ts";
import type { AgentInfo, MemberDetails } from "../api.ts";
import type { Connection } from "../connection.ts";
import { EventList } from "../parts/event-list.tsx";
import { useFetched, useHistory, WhenFetched } from "../parts/fetched.tsx";
import { MemberLink } from "../parts/member-link.tsx";
import { StateMark } from "../parts/state-mark.tsx";
import { linkTo } from "../place.ts";
import { ForceLeave } from "./force-leave.tsx";
import { MemberHealth } from "./member-health.tsx";
import { RoundTripTimes } from "./round-trip-times.tsx";
import { TagChanger } from "./tag-form.tsx";

interface MemberPageProps {
  readonly name: string;
  readonly connection: Connection;
}

export function MemberPage({ connection: { agent, view }, name }: MemberPageProps): JSX.Element {
  const member = view.get(name);
  const history = useHistory(`member=${encodeURIComponent(name)}&limit=20`);
  const isMissing = agent?.missing?.includes(name) === true;
  const search = `text=${encodeURIComponent(name)}`;
  return (
    <div class="member">
      <p>
        <a href={linkTo(["members"])}>← All members</a>
      </p>
      <h1 class="text">
        {name} {member && <StateMark state={stateOf(member)} />}
      </h1>
      <div class="columns">
        <div>
          {member === undefined ? (
            <p class="muted">This member is {isMissing ? "missing since a restart" : "not in the member list"}.</p>
          ) : (
            <>
              <MemberHealth member={member} />
              <MemberFacts member={member} agent={agent} />
            </>
          )}
          {(member?.status === "failed" || isMissing) && agent?.readOnly === false && (
            <ForceLeave
              isListed={!isMissing && member?.unlistedSinceMs === undefined}
              name={name}
              rpcAddress={agent.rpcAddress}
            />
          )}
        </div>
        <div>
          <section aria-labelledby="history">
            <h2 id="history">History</h2>
            <WhenFetched answer={history}>
              {({ entries }) => <EventList entries={historyOf(entries, name)} view={view} />}
            </WhenFetched>
            <p class="more inline">
              {history.value?.more && <a href={linkTo(["events"], search)}>Older events</a>}
              <a href={linkTo(["log"], search)}>Search the agent's log</a>
            </p>
          </section>
          {member?.status === "alive" && <Distances name={name} />}
        </div>
      </div>
    </div>
  );
}

function MemberFacts({
  agent,
  member,
}: {
  readonly member: Member;
  readonly agent: AgentInfo | undefined;
}): JSX.Element {
  const { address, port, suspicion, versions } = member;
  const pairs = shownTags(member);
  return (
    <>
      {suspicion && (
        <section aria-labelledby="suspicion">
          <h2 id="suspicion">Suspected since {clockTime(suspicion.sinceMs)}</h2>
          <p>These members cannot reach it. If it does not answer soon, it is marked as failed.</p>
          <ul class="inline">
            {suspicion.accusers.map(({ name, sinceMs }) => (
              <li key={name}>
                <MemberLink name={name} /> <span class="muted">{clockTime(sinceMs)}</span>
              </li>
            ))}
          </ul>
        </section>
      )}
      <section aria-labelledby="tags">
        <h2 id="tags">Tags</h2>
        {pairs.length === 0 ? (
          <p class="muted">No tags</p>
        ) : (
          <dl>
            {pairs.map(([tag, value]) => (
              <div key={tag}>
                <dt class="text">{tag}</dt>
                <dd class="text">
                  <a href={linkTo(["members"], writeFilter({ tag: `${tag}=${value}` }))}>
                    {value === "" ? '""' : value}
                  </a>
                </dd>
              </div>
            ))}
          </dl>
        )}
        {agent && member.status === "alive" && !isProgram(member) && <TagChanger member={member} agent={agent} />}
      </section>
      <section aria-labelledby="network">
        <h2 id="network">Network</h2>
        <dl>
          <div>
            <dt>Address</dt>
            <dd class="text">{address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`}</dd>
          </div>
          <div>
            <dt>Gossip protocol</dt>
            <dd>
              {versions.protocolCurrent}{" "}
              <span class="muted">
                (supports {versions.protocolMin} to {versions.protocolMax})
              </span>
            </dd>
          </div>
          <div>
            <dt>Serf protocol</dt>
            <dd>
              {versions.delegateCurrent}{" "}
              <span class="muted">
                (supports {versions.delegateMin} to {versions.delegateMax})
              </span>
            </dd>
          </div>
        </dl>
      </section>
    </>
  );
}

/** Shows a member's round-trip times. They are fetched only once, because they change slowly. */
function Distances({ name }: { readonly name: string }): JSX.Element {
  const answer = useFetched<MemberDetails>(`/v1/members/${encodeURIComponent(name)}`);
  return (
    <section aria-labelledby="times">
      <h2 id="times">Round-trip times</h2>
      <WhenFetched answer={answer}>{({ roundTripTimes }) => <RoundTripTimes times={roundTripTimes} />}</WhenFetched>
    </section>
  );
}
