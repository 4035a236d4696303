import type { JSX } from "preact";
import { servicesOf } from "../../../../services/instances.ts";
import { type ClusterEvent, isMemberEvent, type LogEntry, membersIn } from "../../../shared/cluster-event.ts";
import { describeCheck } from "../../../shared/event-row.ts";
import { labelRun } from "../../../shared/run.ts";
import type { ClusterView } from "../../cluster-view.ts";
import { chooseEventIcon, describeForPage, splitChanges } from "../../shown-events.ts";
import { omitIds } from "../../shown-instances.ts";
import { linkTo } from "../place.ts";
import { MemberLink } from "./member-link.tsx";
import { Timestamp } from "./moment.tsx";
import { Output } from "./output-view.tsx";
import { StateShape } from "./state-mark.tsx";

const namesMax = 3;

interface EventListProps {
  readonly entries: readonly LogEntry[];
  /** Without it, events name each instance by its ID. */
  readonly view?: ClusterView | undefined;
  /** True if a filter is set. An empty list then does not mean that there are no events. */
  readonly isFiltered?: boolean;
  /** Show how long ago each event was. */
  readonly hasAges?: boolean;
}

/** Events, the newest first. */
export function EventList({ entries, hasAges = false, isFiltered = false, view }: EventListProps): JSX.Element {
  if (entries.length === 0) {
    const text = isFiltered ? "No event matches the filter." : "No events yet. They appear here when they happen.";
    return <p class="muted">{text}</p>;
  }
  return (
    <ol class="events">
      {splitChanges(entries).map(({ event, key }) => (
        <EventRow key={key} event={event} hasAge={hasAges} view={view} />
      ))}
    </ol>
  );
}

type EventRowProps = Pick<EventListProps, "view"> & { readonly event: ClusterEvent; readonly hasAge: boolean };

function EventRow({ event, hasAge, view }: EventRowProps): JSX.Element {
  const member = view?.get(membersIn(event)[0] ?? "");
  const instances = member ? servicesOf(member) : [];
  const { lead, names, payload, text } = describeForPage(event, instances);
  const rest = names.length - namesMax;
  return (
    <li>
      <Timestamp timeMs={event.timeMs} isAge={hasAge} />
      <EventShape event={event} />
      <span class="what text">
        {lead}
        {isMemberEvent(event) || event.kind === "failure"
          ? names.slice(0, namesMax).map((name, i) => (
              <span key={name}>
                {i > 0 && ", "}
                <MemberLink name={name} />
              </span>
            ))
          : names.map((name) => (
              <strong key={name}>
                {event.kind === "run" ? <a href={linkTo(["runs", event.id])}>{name}</a> : name}
              </strong>
            ))}
        {rest > 0 && ` and ${rest} more`} {text}
        {payload && <Output as="code" text={payload} />}
        {isMemberEvent(event) &&
          event.checks
            ?.slice(0, namesMax)
            .map((check) => ({ ...check, name: omitIds(check.name, instances) }))
            .map((check, i) => <Output key={i} as="code" text={describeCheck(check, names.length > 1)} />)}
      </span>
    </li>
  );
}

function EventShape({ event }: { readonly event: ClusterEvent }): JSX.Element {
  if (isMemberEvent(event)) return <StateShape state={chooseEventIcon(event)} />;
  if (event.kind === "failure") return <StateShape state="failed" />;
  if (event.kind === "run") return <StateShape state={labelRun(event).state} />;
  const isTrouble = event.kind === "missed" || (event.kind === "agent" && !event.connected);
  return (
    <svg class={isTrouble ? "shape suspected" : "shape sent"} viewBox="0 0 16 16" aria-hidden="true">
      <path
        d={isTrouble ? "M8 2v7M8 12v2" : "M4 2l8 6-8 6z"}
        fill="currentColor"
        stroke="currentColor"
        stroke-width={isTrouble ? "3" : "2"}
      />
    </svg>
  );
}
