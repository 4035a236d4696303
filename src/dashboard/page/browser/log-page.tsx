import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { withoutColours } from "../../shared/control-characters.ts";
import { getRecords } from "./api.ts";
import { useFetched, WhenFetched } from "./parts/fetched.tsx";
import { Coloured } from "./parts/output-view.tsx";
import { useRows } from "./parts/rows.tsx";

const levels = { debug: "All lines", info: "Without routine lines", warn: "Warnings and errors", err: "Errors" };
const colours: Readonly<Record<string, string>> = { ERR: "failed", WARN: "suspected", DEBUG: "muted" };
/**
 * The lines that HashiCorp Serf and serf-ts both log for each RPC connection and each change of tags. The dashboard's own
 * connections and each deploy cause many of these lines, so they are shown only with "All lines" or in a search.
 */
const routineLine =
  /\[INFO\] (agent\.ipc: Accepted client|serf: EventMemberUpdate|agent: Received event: member-update)/;

/** The last lines of the agent's log, the newest first. */
export function LogPage({ wanted }: { readonly wanted: string }): JSX.Element {
  const [text, setText] = useState(wanted);
  const [level, setLevel] = useState("info");
  const [isPaused, setPaused] = useState(false);
  const read = getRecords<{ readonly level: string; readonly line: string }>;
  const answer = useFetched(`/v1/logs?follow=false&level=${level}`, { read, againMs: () => 2_000, isPaused });
  const found =
    answer.value?.filter(({ data }) => withoutColours(data.line).toLowerCase().includes(text.toLowerCase())) ?? [];
  const shown = level === "debug" || text !== "" ? found : found.filter(({ data }) => !routineLine.test(data.line));
  const [lines, more] = useRows(shown.reverse(), 200);
  return (
    <div>
      <h1 class="hidden">Log</h1>
      <search class="filters">
        <input
          type="search"
          aria-label="Search the log"
          placeholder="Search the log"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <select aria-label="Level" value={level} onChange={(event) => setLevel(event.currentTarget.value)}>
          {Object.entries(levels).map(([value, title]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </button>
      </search>
      <p class="found">The last lines of this agent, the newest first.</p>
      <WhenFetched answer={answer}>
        {() => (
          <ol class="log">
            {lines.length === 0 && <li class="muted">No line matches.</li>}
            {lines.map(({ data }, i) => (
              <li key={i} class={colours[data.level]}>
                <code class="text">
                  <Coloured text={data.line} />
                </code>
              </li>
            ))}
          </ol>
        )}
      </WhenFetched>
      {more}
    </div>
  );
}
