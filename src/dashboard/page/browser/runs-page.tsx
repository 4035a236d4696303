import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { runCommand } from "../command-line.ts";
import { Shown, useAnswer, useHistory } from "./answer.tsx";
import { type AgentInfo, startRun } from "./api.ts";
import { CommandLine } from "./command-line-view.tsx";
import { EventList } from "./event-list.tsx";
import { Field, splitWords } from "./field.tsx";
import { linkTo } from "./place.ts";
import { useRows } from "./rows.tsx";
import { type ListedRuns, RunRows } from "./run-entries.tsx";
import { RunPage } from "./run-page.tsx";

const fields = [
  ["name", "Handler", "such as deploy, for run:deploy"],
  ["payload", "Payload", "standard input of the script"],
  ["nodes", "Only these members", "such as web-1 web-2"],
  ["tags", "Only with tags", "such as role=web"],
  ["batch", "Batch", "such as 2 or 25%; all at once if empty"],
  ["timeout", "Time limit", "such as 5m; that of the handler if empty"],
] as const;

const deployFields = [
  ["name", "Service", "such as shop"],
  ["payload", "Version", "such as 1.2"],
  ...fields.slice(2, 4),
  ["batch", "Batch", "such as 2 or 25%; one member at a time if empty"],
  ...fields.slice(5),
] as const;

/** Starts runs, and lists those of the past. */
export function RunsPage({ agent }: { readonly agent: AgentInfo | undefined }): JSX.Element {
  const history = useHistory("topic=runs&limit=30");
  const listed = useAnswer<ListedRuns>("/v1/runs", { againMs: () => 5_000 });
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
        <h2 id="past">Runs that members remember</h2>
        <Shown answer={listed}>{(list) => <RunEntries list={list} />}</Shown>
        <h2>Runs in the history</h2>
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

function RunEntries({ list: { runs, unanswered } }: { readonly list: ListedRuns }): JSX.Element {
  const [rows, more] = useRows(runs, 20);
  return (
    <>
      <RunRows runs={rows} />
      <p class="muted">
        {more} {runs.length === 0 && "None."}{" "}
        {unanswered.length > 0 && `No list from ${unanswered.length} of the members.`}
      </p>
    </>
  );
}

interface Outcome {
  readonly isBusy?: true;
  readonly dryId?: string;
  readonly question?: { readonly form: object; readonly targets: readonly string[]; readonly hasChanged: boolean };
  readonly problem?: string;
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
    isDeploy: false,
  });
  const [outcome, setOutcome] = useState<Outcome>({});
  const run = { ...form, nodes: splitWords(form.nodes), tags: splitWords(form.tags) };
  // A question holds only for the form that it was asked about.
  const targets = outcome.question?.form === form ? outcome.question.targets : undefined;
  const attempt = async (step: () => Promise<Outcome>): Promise<void> => {
    setOutcome({ isBusy: true });
    setOutcome(await step().catch((error: Error) => ({ problem: error.message })));
  };
  /** Starts only if the targets are still those that were shown. Otherwise it asks. */
  const start = async (confirmed?: readonly string[]): Promise<Outcome> => {
    const dry = await startRun(run, true);
    const found = dry.results.map(({ node }) => node);
    if (found.length === 0) return { dryId: dry.id };
    if (JSON.stringify(found) !== JSON.stringify(confirmed))
      return { question: { form, targets: found, hasChanged: confirmed !== undefined } };
    location.hash = linkTo(["runs", (await startRun(run, false)).id]);
    return {};
  };
  // The enter key must not start a deploy from a form that is half filled in.
  const submit = (event: Event): void => {
    event.preventDefault();
    void attempt(async () => ({ dryId: (await startRun(run, true)).id }));
  };
  const batch = form.batch || (form.isDeploy ? "1" : "");
  const isBlocked = outcome.isBusy || form.name === "";
  return (
    <section aria-labelledby="start" class="send">
      <h2 id="start">Start a run</h2>
      <form class="send" onSubmit={submit}>
        <label class="check">
          <input
            type="checkbox"
            onChange={(event) => setForm({ ...form, isDeploy: event.currentTarget.checked, waitHealthy: false })}
          />
          As a deploy, with a drain and a wait for health
        </label>
        {(form.isDeploy ? deployFields : fields).map(([key, label, hint]) => (
          <Field
            key={key}
            label={label}
            hint={hint}
            value={form[key]}
            set={(text) => setForm({ ...form, [key]: text })}
          />
        ))}
        {!form.isDeploy && (
          <label class="check">
            <input
              type="checkbox"
              onChange={(event) => setForm({ ...form, waitHealthy: event.currentTarget.checked })}
            />
            Wait until the checks of each member pass
          </label>
        )}
        <p class="check">
          <button type="submit" disabled={isBlocked}>
            Dry run
          </button>
          <button type="button" class="main" disabled={isBlocked} onClick={() => void attempt(start)}>
            Start run
          </button>
        </p>
        {form.name !== "" && <CommandLine text={runCommand(run, agent?.rpcAddress ?? "")} />}
      </form>
      {targets && (
        <section class="send" role="alert">
          <p>
            {outcome.question?.hasChanged && "The targets have changed, and nothing was run. "}
            {form.isDeploy ? `Deploy version ${form.payload} of` : "Run"} <b>{form.name}</b> on{" "}
            {targets.length === 1 ? "this member" : `these ${targets.length} members`}
            {targets.length > 1 && (batch === "" ? ", all at once" : `, ${batch} at a time`)}?
            {!form.isDeploy &&
              run.nodes.length + run.tags.length === 0 &&
              " Nothing is selected, so all members are targets."}
          </p>
          <p class="text">{targets.join(", ")}</p>
          <p class="check">
            <button type="button" onClick={() => setOutcome({})}>
              Cancel
            </button>
            <button type="button" class="main" onClick={() => void attempt(() => start(targets))}>
              Yes, run it
            </button>
          </p>
        </section>
      )}
      {outcome.problem && (
        <p class="problem text" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome.dryId && <RunPage key={outcome.dryId} id={outcome.dryId} agent={agent} />}
    </section>
  );
}
