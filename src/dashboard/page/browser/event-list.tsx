import type { JSX } from "preact";
import { siteAdvice } from "../../../services/view/site-remarks.ts";
import {
  type ClusterEvent,
  describeEvent,
  type EventText,
  type FailedCheck,
  isMemberEvent,
  type LogEntry,
} from "../../shared/cluster-event.ts";
import { escapeDisturbing } from "../../shared/disturbing.ts";
import { stateOf } from "../../shared/member.ts";
import { runStates } from "../../shared/run.ts";
import { siteMarks } from "../../shared/services.ts";
import { reword } from "../run-wording.ts";
import { useFailureOutput } from "./failure-output.ts";
import { MemberLink } from "./member-link.tsx";
import { Moment } from "./moment.tsx";
import { Output } from "./output-view.tsx";
import { linkTo } from "./place.ts";
import { StateShape } from "./state-mark.tsx";

const namesMax = 3;

interface EventListProps {
  readonly entries: readonly LogEntry[];
  /** True if a filter is set. An empty list then does not mean that there are no events. */
  readonly isFiltered?: boolean;
  /** Show how long ago each event was. */
  readonly hasAges?: boolean;
}

/** Events, the newest first. */
export function EventList({ entries, hasAges = false, isFiltered = false }: EventListProps): JSX.Element {
  const withOutput = useFailureOutput(entries.flatMap(({ event }) => (event.kind === "run" ? event : [])));
  if (entries.length === 0) {
    const text = isFiltered ? "No event matches the filter." : "No events yet. They appear here when they happen.";
    return <p class="muted">{text}</p>;
  }
  return (
    <ol class="events">
      {entries.map(({ event, number }) => (
        <EventRow key={number} event={event.kind === "run" ? withOutput(event) : event} hasAge={hasAges} />
      ))}
    </ol>
  );
}

function EventRow({ event, hasAge }: { readonly event: ClusterEvent; readonly hasAge: boolean }): JSX.Element {
  const { lead, names, payload, text } = describeForPage(event);
  const rest = names.length - namesMax;
  return (
    <li>
      <Moment timeMs={event.timeMs} isAge={hasAge} />
      <EventShape event={event} text={text} />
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
            .map((check, i) => <Output key={i} as="code" text={describeCheck(check, names.length > 1)} />)}
      </span>
    </li>
  );
}

/** Omits the advice on a URL that fails, because the cause often lies with the instances. The service's page knows. */
function describeForPage(event: ClusterEvent): EventText {
  if (event.kind !== "run") {
    const described = describeEvent(event);
    return { ...described, text: described.text.replace(siteAdvice.down, "") };
  }
  const { by, ...run } = event;
  const { names, payload = "", text } = describeEvent(run);
  return {
    names: names.map((name) => reword(name)),
    text: reword(by ? `${text}, by ${by}` : text),
    payload: reword(payload),
  };
}

function describeCheck({ member, name, output = "", result }: FailedCheck, namesMember: boolean): string {
  // `\x1b[m` resets the ANSI style, so that a colour in `result` does not spill into `output`.
  return `${escapeDisturbing(namesMember ? `${name} on ${member}` : name)}: ${result}\x1b[m${output && `\n${output}`}`;
}

function EventShape({ event, text }: { readonly event: ClusterEvent; readonly text: string }): JSX.Element {
  if (isMemberEvent(event)) {
    const subject = event.site ?? event.outage;
    if (subject) return <StateShape state={siteMarks[subject.change].state} />;
    const [first] = event.members;
    const isRemoved = event.kind === "member-reap" || /^(was|were) removed/.test(text) || first === undefined;
    return <StateShape state={isRemoved ? "left" : stateOf(first)} />;
  }
  if (event.kind === "failure") return <StateShape state="failed" />;
  if (event.kind === "run") return <StateShape state={runStates[event.state]} />;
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
