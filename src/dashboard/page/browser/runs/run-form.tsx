import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { shortVersion } from "../../../shared/format.ts";
import type { Run } from "../../../shared/run.ts";
import { type RunToStart, runCommand } from "../../command-line.ts";
import { splitNames, splitTagFilters } from "../../form-values.ts";
import { type AgentInfo, startDryRun, startRun } from "../api.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { Field } from "../parts/field.tsx";
import { Confirmation, describeTargetCount } from "./confirmation.tsx";
import { RunPage } from "./run-page.tsx";

const targetFields = [
  ["nodes", "Only these members", "such as web-1 web-2"],
  ["tags", "Only with tags", "such as role=web"],
] as const;

const runFields = [
  ["name", "Handler", "such as backup, for run:backup"],
  ["payload", "Payload", "standard input of the script"],
  ...targetFields,
  ["batch", "Batch", "such as 2 or 25%; all members if empty"],
  ["timeout", "Time limit", "such as 5m; that of the handler if empty"],
] as const;

const deployFields = [
  ["payload", "Version", "such as 1.2"],
  ["pause", "Pause between members", "1m is recommended"],
] as const;

const rareDeployFields = [
  ...targetFields,
  ["batch", "Batch", "1, or such as 25%"],
  ["timeout", "Time limit", "such as 5m"],
] as const;

type FieldEntry = readonly [
  key: Exclude<keyof ReturnType<typeof initialValues>, "waitHealthy">,
  label: string,
  hint: string,
];

interface RunFormProps {
  readonly agent: AgentInfo | undefined;
  /** If absent, the form starts a plain run. */
  readonly deploy?: { readonly service: string; readonly handler: string };
  /** If set, the form opens with these values, and asks for confirmation immediately. */
  readonly preset?: { readonly payload: string; readonly nodes: string } | undefined;
  onStart(id: string): void;
}

interface PendingConfirmation {
  /** The values of the form when confirmation was asked. Any edit of the form withdraws the question. */
  readonly form: object;
  readonly targets: readonly string[];
  readonly dryRunResult: Run;
  readonly hasChanged: boolean;
}

interface FormOutcome {
  readonly isBusy?: true;
  readonly dryRunId?: string;
  readonly question?: PendingConfirmation;
  readonly problem?: string;
}

/** Starts a run or a deploy, after the operator has confirmed its targets. */
export function RunForm({ agent, deploy, onStart, preset }: RunFormProps): JSX.Element {
  const [form, setForm] = useState({ ...initialValues(deploy), ...preset });
  const [outcome, setOutcome] = useState<FormOutcome>({});
  const asDeploy = deploy && { isDeploy: true, handler: deploy.handler };
  const run = { ...form, nodes: splitNames(form.nodes), tags: splitTagFilters(form.tags), ...asDeploy };
  const question = outcome.question?.form === form ? outcome.question : undefined;
  const attempt = async (step: () => Promise<FormOutcome>): Promise<void> => {
    setOutcome({ isBusy: true });
    setOutcome(await step().catch((error: Error) => ({ problem: error.message })));
  };
  /** Finds the targets with a dry run. If they equal `confirmed`, starts the real run. If not, asks the operator. */
  const start = async (confirmed?: readonly string[]): Promise<FormOutcome> => {
    const dryRunResult = await startDryRun(run);
    const targets = dryRunResult.results.flatMap(({ code, node }) => (code === "was-down" ? [] : node));
    if (targets.length === 0) return { dryRunId: dryRunResult.id };
    if (JSON.stringify(targets) !== JSON.stringify(confirmed))
      return { question: { form, targets, dryRunResult, hasChanged: confirmed !== undefined } };
    onStart((await startRun(run, false)).id);
    return {};
  };
  const element = useRef<HTMLFormElement>(null);
  useEffect(() => {
    if (preset) void attempt(start);
    else if (deploy) element.current?.querySelector("input")?.focus();
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    void attempt(start);
  };
  const cancel = (): void => {
    setOutcome({});
    element.current?.querySelector<HTMLElement>("[type=submit]")?.focus();
  };
  const dryRun = (): void => void attempt(async () => ({ dryRunId: (await startRun(run, true)).id }));
  const fields = (entries: readonly FieldEntry[]) =>
    entries.map(([key, label, hint]) => (
      <Field key={key} label={label} hint={hint} value={form[key]} set={(text) => setForm({ ...form, [key]: text })} />
    ));
  const isComplete = (deploy ? form.payload : form.name).trim() !== "";
  const isBlocked = outcome.isBusy || !isComplete;
  return (
    <div class="send">
      <form ref={element} class={deploy ? "send in-row" : "send"} onSubmit={submit}>
        {fields(deploy ? deployFields : runFields)}
        {deploy ? (
          <details>
            <summary>More options</summary>
            <div class="send in-row">{fields(rareDeployFields)}</div>
          </details>
        ) : (
          <label class="check">
            <input
              type="checkbox"
              onChange={(event) => setForm({ ...form, waitHealthy: event.currentTarget.checked })}
            />
            Wait until the health checks of each member pass
          </label>
        )}
        <p class="check">
          {!deploy && (
            <button type="button" disabled={isBlocked} onClick={dryRun}>
              Dry run
            </button>
          )}
          <button type="submit" class={question ? undefined : "main"} disabled={isBlocked}>
            {deploy ? "Start deploy" : "Start run"}
          </button>
        </p>
      </form>
      {question && (
        <Confirmation
          dryRuns={[question.dryRunResult]}
          cancel={cancel}
          confirm={() => void attempt(() => start(question.targets))}
        >
          <ConfirmationText question={question} run={run} />
        </Confirmation>
      )}
      {isComplete && <CommandLine text={runCommand(run, agent?.rpcAddress ?? "")} />}
      {outcome.problem && (
        <p class="problem text" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome.dryRunId && <RunPage key={outcome.dryRunId} id={outcome.dryRunId} agent={agent} />}
    </div>
  );
}

function initialValues(deploy: RunFormProps["deploy"]) {
  return {
    name: deploy?.service ?? "",
    payload: "",
    nodes: "",
    tags: "",
    batch: "",
    pause: "",
    timeout: "",
    waitHealthy: false,
  };
}

function ConfirmationText({
  question,
  run,
}: {
  readonly question: PendingConfirmation;
  readonly run: RunToStart;
}): JSX.Element {
  const { hasChanged, targets, dryRunResult } = question;
  const versions = new Map(Object.entries(dryRunResult.deploy?.former ?? {}));
  const { isDeploy, name, nodes, payload, tags } = run;
  const batch = run.batch || (isDeploy ? "1" : "");
  const done = new Set(dryRunResult.results.flatMap(({ code, node }) => (code === "has-version" ? node : [])));
  const describe = (node: string) => {
    if (done.has(node)) return `${node}: no change`;
    return versions.has(node) ? shortVersion(`${node}: ${versions.get(node)} → ${payload}`) : node;
  };
  return (
    <>
      <p>
        {hasChanged && "The targets have changed, and nothing was run. "}
        {isDeploy ? `Deploy version ${shortVersion(payload)} of` : "Run"} <b>{name}</b> on{" "}
        {describeTargetCount(targets)}
        {targets.length > 1 && (batch === "" ? ", all at the same time" : `, ${batch} at a time`)}?
        {!isDeploy && nodes.length + tags.length === 0 && " Nothing is selected, so all members are targets."}
      </p>
      <p class="text">{targets.map(describe).join(", ")}</p>
    </>
  );
}
