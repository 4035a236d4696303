import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { listTag } from "../../../base/cluster/services.ts";
import { count } from "../format.ts";
import { countStates, type Member, memberStates, stateOf, troubleStates } from "../member.ts";
import { sortMembers, writeFilter } from "../member-filter.ts";
import type { Verdict } from "../verdict.ts";
import { Action } from "./action.tsx";
import { Shown, useHistory } from "./answer.tsx";
import { forgetMissing } from "./api.ts";
import type { Connection } from "./connection.ts";
import { EventList } from "./event-list.tsx";
import { MemberLink, MemberLinks } from "./member-link.tsx";
import { linkTo } from "./place.ts";
import { OpenDeploys } from "./run-entries.tsx";
import { ServiceTable, useServices } from "./service-table.tsx";
import { Headline, StateMark, StateShape, stateLabels } from "./state-mark.tsx";
import { TagTable } from "./tag-table.tsx";
import { Troubled } from "./troubled.tsx";

const eventsMax = 12;
const servicesMax = 10;
/** The overview lists every member by name if the cluster has at most this many. */
const namesMax = 40;

interface OverviewProps {
  readonly connection: Connection;
  readonly verdict: Verdict;
  readonly parts: URLSearchParams;
}

/** The start page. It shows whether everything is up, what has just changed, and which members are affected. */
export function Overview({ connection, parts, verdict }: OverviewProps): JSX.Element {
  const { agent, view } = connection;
  const { members } = view;
  const history = useHistory(`limit=${4 * eventsMax}`);
  const counts = useMemo(() => countStates(members), [members]);
  const services = useServices(connection);
  const states = memberStates.filter((state) => counts[state] > 0);
  const isCurrent = connection.doubt === undefined;
  return (
    <div class="overview">
      <Headline {...verdict} />
      {services.length > 0 && <ServiceTable services={services} atFirst={servicesMax} />}
      <ul class={services.length > 0 ? "counts small" : "counts"} aria-label="Members by status">
        {services.length > 0 && <li class="muted">Members</li>}
        {states.map((state) => (
          <li key={state}>
            <a href={linkTo(["members"], writeFilter({ states: [state] }))}>
              <strong>{counts[state].toLocaleString("en")}</strong>
              <StateMark state={state} />
            </a>
          </li>
        ))}
      </ul>
      <div class="columns">
        <section aria-labelledby="latest">
          <h2 id="latest">Latest events</h2>
          <Shown answer={history}>
            {({ entries }) => (
              <EventList
                entries={entries.filter(({ event }) => event.kind !== "failure").slice(0, eventsMax)}
                hasAges
              />
            )}
          </Shown>
          {(history.value?.entries.length ?? 0) > eventsMax && (
            <p class="more">
              <a href={linkTo(["events"])}>Show all events</a>
            </p>
          )}
        </section>
        <div>
          {members.some(({ tags }) => Object.hasOwn(tags, listTag)) && <OpenDeploys members={members} />}
          {troubleStates.some((state) => counts[state] > 0) && <Troubled members={members} />}
          {agent?.missing && <Missing names={agent.missing} mayForget={isCurrent && !agent.readOnly} />}
          <TagTable members={members} wanted={parts.get("by") ?? ""} />
          {members.length <= namesMax && <Names members={members} />}
          <Versions members={members} />
          {isCurrent && <AgentHealth stats={agent?.stats["serf"] ?? {}} name={agent?.name ?? ""} />}
        </div>
      </div>
    </div>
  );
}

function Missing({
  mayForget,
  names,
}: {
  readonly names: readonly string[];
  readonly mayForget: boolean;
}): JSX.Element {
  return (
    <section aria-labelledby="missing" class="send">
      <h2 id="missing">Missing members</h2>
      <p>They were alive before a restart, and the agent does not list them. They may have failed or left meanwhile.</p>
      <MemberLinks names={names} />
      {mayForget && <Action label="Forget them" done="Forgotten." act={forgetMissing} />}
    </section>
  );
}

function Names({ members }: { readonly members: readonly Member[] }): JSX.Element {
  return (
    <section aria-labelledby="names">
      <h2 id="names">Members</h2>
      <ul class="names">
        {sortMembers(members, "name").map((member) => (
          <li key={member.name} class="cut">
            <StateShape state={stateOf(member)} /> <MemberLink name={member.name} />
            <span class="hidden">{stateLabels[stateOf(member)]}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

/** Counts the members by their version of Serf's protocol, as `serf members -detailed` shows it. */
function Versions({ members }: { readonly members: readonly Member[] }): JSX.Element {
  const versions = useMemo(() => {
    const found = new Map<number, number>();
    for (const { versions } of members)
      found.set(versions.delegateCurrent, (found.get(versions.delegateCurrent) ?? 0) + 1);
    return [...found].sort(([one], [other]) => other - one);
  }, [members]);
  return (
    <section aria-labelledby="versions">
      <h2 id="versions">Protocol versions</h2>
      <ul class="inline">
        {versions.map(([version, size]) => (
          <li key={version}>
            <a href={linkTo(["members"], writeFilter({ protocol: String(version) }))}>
              Version {version} on {count(size, "member")}
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}

interface AgentHealthProps {
  readonly name: string;
  readonly stats: Readonly<Record<string, string>>;
}

/**
 * Shows the health score that the dashboard's agent gives itself. Above 0, the agent answers too slowly, and may mark
 * other members as failed too early.
 */
function AgentHealth({ name, stats }: AgentHealthProps): JSX.Element | null {
  const { encrypted, health_score: score } = stats;
  if (score === undefined) return null;
  return (
    <section aria-labelledby="agent">
      <h2 id="agent">This agent</h2>
      <ul class="inline">
        <li>
          <MemberLink name={name} />
        </li>
        <li>{score === "0" ? "Answers in time" : `Slow or overloaded (health score ${score}, 0 is best)`}</li>
        {encrypted !== undefined && <li>{encrypted === "true" ? "Encrypted traffic" : "Traffic is not encrypted"}</li>}
      </ul>
    </section>
  );
}
