/** Parses the events that a URL wants, in the syntax of event handlers. */

const memberKinds: readonly string[] = ["member-join", "member-leave", "member-failed", "member-update", "member-reap"];

/** These events are posted only to URLs whose option `events` includes "outage". "*" does not select them. */
const outageKinds: readonly string[] = ["service-down", "service-up", "certificate-expiring", "member-behind"];

/** The properties of an event that the option `events` can select by. */
export interface EventSelector {
  /** For instance "member-join", "user" or "query". */
  readonly kind: string;
  /** The name of a user event or query. */
  readonly name?: string;
}

/** Returns a function that tests events, or the mistake in the entries. */
export function parseEventFilter(
  entries: readonly string[],
): { readonly matches: (event: EventSelector) => boolean } | { readonly problem: string } {
  const choices: EventSelector[] = [];
  for (const entry of entries.flatMap((entry) => entry.split(","))) {
    const [kind = "", ...rest] = entry.trim().split(":");
    const name = rest.join(":");
    const isNamed = kind === "user" || kind === "query";
    if (!(isNamed || (rest.length === 0 && (kind === "*" || kind === "outage" || memberKinds.includes(kind)))))
      return { problem: `events: there is no kind ${JSON.stringify(entry)}` };
    choices.push(name === "" ? { kind } : { kind, name });
  }
  return { matches: (event) => choices.some((choice) => matchesSelector(event, choice)) };
}

export function selectsOutages(entries: readonly string[]): boolean {
  const choices = parseEventFilter(entries);
  return "matches" in choices && choices.matches({ kind: "service-down" });
}

function matchesSelector(event: EventSelector, { kind, name }: EventSelector): boolean {
  if (outageKinds.includes(event.kind)) return kind === "outage";
  return kind === "*" || (kind === event.kind && (name === undefined || name === event.name));
}
