import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { runCommand } from "../command-line.ts";
import { Shown, useHistory } from "./answer.tsx";
import { type AgentInfo, startRun } from "./api.ts";
import { CommandLine } from "./command-line-view.tsx";
import { EventList } from "./event-list.tsx";
import { Field, splitWords } from "./field.tsx";
import { linkTo } from "./place.ts";
import { RunPage } from "./run-page.tsx";

const fields = [
  ["name", "Handler", "such as deploy, for run:deploy"],
  ["payload", "Payload", "standard input of the script"],
  ["nodes", "Only these members", "such as web-1 web-2"],
  ["tags", "Only with tags", "such as role=web"],
  ["batch", "Batch", "such as 2 or 25%; all at once if empty"],
  ["timeout", "Time limit", "such as 5m; that of the handler if empty"],
] as const;

/** Starts runs, and lists those of the past. */
export function RunsPage({ agent }: { readonly agent: AgentInfo | undefined }): JSX.Element {
  const history = useHistory("topic=runs&limit=30");
  const [id, setId] = useState("");
  const open = (event: Event): void => {
    event.preventDefault();
    location.hash = linkTo(["runs", id.trim()]);
  };
  return (
    <div class="columns flush">
      <h1 class="hidden">Runs</h1>
      {agent?.readOnly ? (
        <p class="muted">This server is read-only: it does not start runs.</p>
      ) : (
        <RunForm agent={agent} />
      )}
      <section aria-labelledby="past" class="send">
        <h2 id="past">Runs of this dashboard</h2>
        <Shown answer={history}>
          {({ entries }) => (entries.length === 0 ? <p class="muted">None yet.</p> : <EventList entries={entries} />)}
        </Shown>
        <form class="send" onSubmit={open}>
          <Field label="Id of another run" hint="as serf run prints it" value={id} isRequired set={setId} />
          <p>
            <button type="submit">Show its results</button>
          </p>
        </form>
      </section>
    </div>
  );
}

function RunForm({ agent }: { readonly agent: AgentInfo | undefined }): JSX.Element {
  const [form, setForm] = useState({
    name: "",
    payload: "",
    nodes: "",
    tags: "",
    batch: "",
    timeout: "",
    waitHealthy: false,
  });
  const [outcome, setOutcome] = useState<{ isBusy?: true; dryId?: string; problem?: string }>({});
  const run = { ...form, nodes: splitWords(form.nodes), tags: splitWords(form.tags) };
  const start = async (isDry: boolean): Promise<void> => {
    setOutcome({ isBusy: true });
    try {
      const { id } = await startRun(run, isDry);
      if (isDry) setOutcome({ dryId: id });
      else location.hash = linkTo(["runs", id]);
    } catch (error) {
      setOutcome({ problem: (error as Error).message });
    }
  };
  // The enter key must not start a deploy from a form that is half filled in.
  const submit = (event: Event): void => {
    event.preventDefault();
    void start(true);
  };
  const isBlocked = outcome.isBusy || form.name === "";
  return (
    <section aria-labelledby="start" class="send">
      <h2 id="start">Start a run</h2>
      <form class="send" onSubmit={submit}>
        {fields.map(([key, label, hint]) => (
          <Field
            key={key}
            label={label}
            hint={hint}
            value={form[key]}
            set={(text) => setForm({ ...form, [key]: text })}
          />
        ))}
        <label class="check">
          <input type="checkbox" onChange={(event) => setForm({ ...form, waitHealthy: event.currentTarget.checked })} />
          Wait until the checks of each member pass
        </label>
        <p class="check">
          <button type="submit" disabled={isBlocked}>
            Dry run
          </button>
          <button type="button" class="main" disabled={isBlocked} onClick={() => void start(false)}>
            Start run
          </button>
        </p>
        {form.name !== "" && <CommandLine text={runCommand(run, agent?.rpcAddress ?? "")} />}
      </form>
      {outcome.problem && (
        <p class="problem text" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome.dryId && <RunPage key={outcome.dryId} id={outcome.dryId} agent={agent} />}
    </section>
  );
}
