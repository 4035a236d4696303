import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { exactly } from "../../../base/cluster/whole-expression.ts";
import { asSentence, shortVersion } from "../../shared/format.ts";
import type { RollbackStep, Run } from "../../shared/run.ts";
import { type RunToStart, runCommand } from "../command-line.ts";
import { reword } from "../run-wording.ts";
import { type AgentInfo, startRun, tryRun } from "./api.ts";
import { CommandLine } from "./command-line-view.tsx";
import { Field, splitWords } from "./field.tsx";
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
  key: Exclude<keyof ReturnType<typeof firstValues>, "waitHealthy">,
  label: string,
  hint: string,
];

interface RunFormProps {
  readonly agent: AgentInfo | undefined;
  /**
   * The deploy to fill in. If it has a version, it is a rollback, and only the question is shown. If it is absent, the
   * form starts a plain run.
   */
  readonly deploy?: RollbackStep;
  onStart(id: string): void;
  /** Called if the operator declines a rollback. */
  onCancel?(): void;
}

interface Question {
  /** The values of the form when confirmation was asked. Any edit of the form withdraws the question. */
  readonly form: object;
  readonly targets: readonly string[];
  /** By member: the version that the deploy would replace, if that is known. */
  readonly versions: ReadonlyMap<string, string>;
  readonly warnings: Run["warnings"];
  readonly hasChanged: boolean;
}

interface Outcome {
  readonly isBusy?: true;
  readonly dryId?: string;
  readonly question?: Question;
  readonly problem?: string;
}

/** Starts a run or a deploy, after the operator has confirmed its targets. */
export function RunForm({ agent, deploy, onCancel, onStart }: RunFormProps): JSX.Element {
  const [form, setForm] = useState(firstValues(deploy));
  const [outcome, setOutcome] = useState<Outcome>({});
  const asDeploy = deploy && { isDeploy: true, handler: deploy.handler };
  const run = { ...form, nodes: splitWords(form.nodes), tags: splitWords(form.tags), ...asDeploy };
  const question = outcome.question?.form === form ? outcome.question : undefined;
  const attempt = async (step: () => Promise<Outcome>): Promise<void> => {
    setOutcome({ isBusy: true });
    setOutcome(await step().catch((error: Error) => ({ problem: error.message })));
  };
  /** Finds the targets with a dry run. If they equal `confirmed`, starts the real run. If not, asks the operator. */
  const start = async (confirmed?: readonly string[]): Promise<Outcome> => {
    const { deploy: tried, id, results, warnings: general = [] } = await tryRun(run);
    const refusals = results.filter(({ status }) => status === "refused");
    const warnings = [
      ...general,
      ...refusals.slice(0, 3).map(({ node, reason }) => `${node} refuses it: ${reword(reason)}`),
    ];
    const targets = results.map(({ node }) => node);
    if (targets.length === 0) return { dryId: id };
    if (JSON.stringify(targets) !== JSON.stringify(confirmed))
      return {
        question: { form, targets, versions: versionsOf(tried, deploy), warnings, hasChanged: confirmed !== undefined },
      };
    onStart((await startRun(run, false)).id);
    return {};
  };
  const isRollback = Boolean(deploy?.version);
  const element = useRef<HTMLFormElement>(null);
  useEffect(() => {
    if (isRollback) void attempt(start);
    else if (deploy) element.current?.querySelector("input")?.focus();
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    void attempt(start);
  };
  const dryRun = (): void => void attempt(async () => ({ dryId: (await startRun(run, true)).id }));
  const fields = (entries: readonly FieldEntry[]) =>
    entries.map(([key, label, hint]) => (
      <Field key={key} label={label} hint={hint} value={form[key]} set={(text) => setForm({ ...form, [key]: text })} />
    ));
  const isComplete = (deploy ? form.payload : form.name) !== "";
  const isBlocked = outcome.isBusy || !isComplete;
  return (
    <div class="send">
      {!isRollback && (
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
      )}
      {question && (
        <Confirmation
          question={question}
          run={run}
          cancel={() => (isRollback ? onCancel?.() : setOutcome({}))}
          confirm={() => void attempt(() => start(question.targets))}
        />
      )}
      {isComplete && <CommandLine text={runCommand(run, agent?.rpcAddress ?? "")} />}
      {outcome.problem && (
        <p class="problem text" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome.dryId && <RunPage key={outcome.dryId} id={outcome.dryId} agent={agent} />}
    </div>
  );
}

function firstValues(deploy: RollbackStep | undefined) {
  return {
    name: deploy?.service ?? "",
    payload: deploy?.version ?? "",
    nodes: deploy?.nodes.map(exactly).join(" ") ?? "",
    tags: "",
    batch: "",
    pause: "",
    timeout: "",
    waitHealthy: false,
  };
}

/** Members do not report the version of a failed deploy as their own, so a rollback's `from` stands in for it. */
function versionsOf(dryRun: Run["deploy"], step: RollbackStep | undefined): Question["versions"] {
  const attempted = step?.nodes.map((node) => [node, step.from] as const) ?? [];
  return new Map([...attempted, ...Object.entries(dryRun?.former ?? {})]);
}

interface ConfirmationProps {
  readonly question: Question;
  readonly run: RunToStart;
  cancel(): void;
  confirm(): void;
}

function Confirmation({ cancel, confirm, question, run }: ConfirmationProps): JSX.Element {
  const { hasChanged, targets, versions, warnings } = question;
  const { isDeploy, name, nodes, payload, tags } = run;
  const batch = run.batch || (isDeploy ? "1" : "");
  const describe = (node: string) =>
    versions.has(node) ? shortVersion(`${node}: ${versions.get(node)} → ${payload}`) : node;
  const cancelButton = useRef<HTMLButtonElement>(null);
  useEffect(() => cancelButton.current?.focus(), []);
  return (
    <section class="send" role="alert" onKeyDown={({ key }) => key === "Escape" && cancel()}>
      {warnings?.map((text) => (
        <p key={text} class="warning text">
          {asSentence(text)}
        </p>
      ))}
      <p>
        {hasChanged && "The targets have changed, and nothing was run. "}
        {isDeploy ? `Deploy version ${shortVersion(payload)} of` : "Run"} <b>{name}</b> on{" "}
        {targets.length === 1 ? "this member" : `these ${targets.length} members`}
        {targets.length > 1 && (batch === "" ? ", all at the same time" : `, ${batch} at a time`)}?
        {!isDeploy && nodes.length + tags.length === 0 && " Nothing is selected, so all members are targets."}
      </p>
      <p class="text">{targets.map(describe).join(", ")}</p>
      <p class="check">
        <button type="button" ref={cancelButton} onClick={cancel}>
          Cancel
        </button>
        <button type="button" class="main" onClick={confirm}>
          {isDeploy ? "Yes, deploy it" : "Yes, run it"}
        </button>
      </p>
    </section>
  );
}
