import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { LogEntry } from "../../../shared/cluster-event.ts";
import { formatCount, fullTime } from "../../../shared/format.ts";
import { getJson, type HistoryPage } from "../api.ts";
import type { Connection } from "../connection.ts";
import { EventList } from "../parts/event-list.tsx";
import { type Fetched, useHistory, WhenFetched } from "../parts/fetched.tsx";
import { linkTo, replaceLocation } from "../place.ts";
import { SendForm } from "./send-form.tsx";

/** How many events are shown at first, and added by "Show older events". The browser draws this many quickly. */
const rowsAtOnce = 200;

/** The options of the topic filter. Each has the history's topics, separated by spaces, and the text to show. */
const groups = [
  ["", "All events"],
  ["failures health", "Failures, checks and suspicions"],
  ["failures health members", "Members"],
  ["messages", "User events and queries"],
  ["runs", "Runs"],
  ["runs instances members", "Deploys, instances and maintenance"],
] as const;

/** The fields show minutes. The range includes the whole minute of its end. */
const timeFields = [
  { name: "since", label: "From", offsetMs: 0 },
  { name: "until", label: "Until", offsetMs: 59_999 },
] as const;

interface EventsPageProps {
  readonly connection: Connection;
  /** The query of the page's URL, passed on to `/v1/history`. So a link can select a time range. */
  readonly params: URLSearchParams;
}

/** The timeline of the cluster, and a form that sends events and queries. */
export function EventsPage({ connection, params }: EventsPageProps): JSX.Element {
  const { agent, view } = connection;
  const [paused, setPaused] = useState<{ readonly query: string; readonly shown: Fetched<HistoryPage> }>();
  const [rowsMax, setRowsMax] = useState(rowsAtOnce);
  const [problem, setProblem] = useState("");
  const query = `${params}&limit=${rowsMax}`;
  const current = useHistory(query);
  const isPaused = paused?.query === query;
  const history = isPaused ? paused.shown : current;
  const { droppedMs, more } = history.value ?? {};
  const save = (): void => {
    setProblem("");
    getJson<HistoryPage>(`/v1/history?${params}&limit=1000000`).then(
      ({ entries }) => download(entries),
      ({ message }: Error) => setProblem(message),
    );
  };
  return (
    <div class="columns events-page">
      <section aria-labelledby="timeline">
        <h1 id="timeline" class="hidden">
          Events
        </h1>
        <search class="filters">
          <EventFilter params={params} />
          <button
            type="button"
            aria-pressed={isPaused}
            onClick={() => setPaused(isPaused ? undefined : { query, shown: current })}
          >
            Pause
          </button>
          <button type="button" onClick={save}>
            Export
          </button>
          {/* Jumps to the form. CSS shows this button only on narrow screens, where the form is at the bottom. */}
          {!agent?.readOnly && (
            <button type="button" class="to-form" onClick={() => document.getElementById("event-name")?.focus()}>
              Send …
            </button>
          )}
        </search>
        <p class="found" role="status">
          {problem || (isPaused && `Paused. ${current.problem ?? describeNewEvents(history, current)}`)}
        </p>
        <WhenFetched answer={history}>
          {({ entries }) => <EventList entries={entries} view={view} isFiltered={params.size > 0} />}
        </WhenFetched>
        {more && (
          <button type="button" onClick={() => setRowsMax(rowsMax + rowsAtOnce)}>
            Show older events
          </button>
        )}
        <p class="more muted">
          {droppedMs !== undefined &&
            `Some events up to ${fullTime(droppedMs)} were dropped: too many, too old, or damaged on disk. `}
          {agent?.history === undefined && "History begins with the start of the dashboard. Set -data-dir to keep it."}
        </p>
      </section>
      {agent?.readOnly ? (
        <p class="muted">This server is read-only: it does not send events or queries.</p>
      ) : (
        <SendForm connection={connection} />
      )}
    </div>
  );
}

function describeNewEvents(shown: Fetched<HistoryPage>, { value }: Fetched<HistoryPage>): string {
  const known = new Set(shown.value?.entries.map(({ number }) => number));
  const news = value?.entries.filter(({ number }) => !known.has(number)).length ?? 0;
  return `${value?.more && news === value.entries.length ? "At least " : ""}${formatCount(news, "new event")}.`;
}

function EventFilter({ params }: Pick<EventsPageProps, "params">): JSX.Element {
  const change = (name: string, ...values: readonly string[]): void => {
    const next = new URLSearchParams(params);
    next.delete(name);
    for (const value of values) if (value !== "") next.append(name, value);
    replaceLocation(linkTo(["events"], next.toString()));
  };
  return (
    <>
      <input
        type="search"
        class="long"
        aria-label="Search events"
        placeholder="Search names, payloads and changes"
        value={params.get("text") ?? ""}
        onInput={(event) => change("text", event.currentTarget.value)}
      />
      <select
        aria-label="Kind of events"
        value={params.getAll("topic").join(" ")}
        onChange={(event) => change("topic", ...event.currentTarget.value.split(" "))}
      >
        {groups.map(([topics, title]) => (
          <option key={topics} value={topics}>
            {title}
          </option>
        ))}
      </select>
      {timeFields.map(({ label, name, offsetMs }) => (
        <label key={name} class="check">
          {label}
          <input
            type="datetime-local"
            max="9999-12-31T23:59"
            value={localTime(params.get(name) ?? "")}
            onChange={(event) =>
              change(name, new Date(Date.parse(event.currentTarget.value) + offsetMs).toJSON() ?? "")
            }
          />
        </label>
      ))}
    </>
  );
}

/** Formats a time for a `datetime-local` input. A half-typed year, such as 0020, needs its leading zeros. */
function localTime(text: string): string {
  const timeMs = Date.parse(text);
  return Number.isNaN(timeMs) ? "" : fullTime(timeMs).slice(0, -3).replace(" ", "T").padStart(16, "0");
}

/** Saves the events as a file with one JSON document a line, the oldest first. */
function download(entries: readonly LogEntry[]): void {
  const lines = entries.map(({ event }) => `${JSON.stringify(event)}\n`).reverse();
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(lines, { type: "application/x-ndjson" }));
  link.download = "serf-events.ndjson";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
