import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { shortVersion } from "../../../shared/format.ts";
import type { RollbackPlan, Run } from "../../../shared/run.ts";
import { rollbackCommand, toRollbackDeploy } from "../../command-line.ts";
import { type AgentInfo, getRollbackPlan, startDryRun, startRollback } from "../api.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { Confirmation, describeTargetCount } from "./confirmation.tsx";

interface RollbackFormProps {
  readonly agent: AgentInfo | undefined;
  readonly service: string;
  onClose(): void;
}

interface Question {
  readonly plan: RollbackPlan;
  readonly dryRuns: readonly Run[];
  readonly hasChanged: boolean;
}

/** Shows the plan of `serf rollback`, and starts it when the operator confirms. If it has changed by then, asks again. */
export function RollbackForm({ agent, onClose, service }: RollbackFormProps): JSX.Element {
  const [{ problem, question }, setState] = useState<{ question?: Question; problem?: string }>({});
  const fail = (error: Error) => setState({ problem: error.message });
  const ask = async (plan: RollbackPlan, hasChanged = false): Promise<void> => {
    if (plan.steps.length === 0) return setState({ problem: plan.problems.join(" ") });
    const dryRuns: Run[] = [];
    for (const step of plan.steps) dryRuns.push(await startDryRun(toRollbackDeploy(step)));
    setState({ question: { plan, dryRuns, hasChanged } });
  };
  const confirm = async ({ id }: RollbackPlan): Promise<void> => {
    setState({});
    try {
      await startRollback(service, id);
      onClose();
    } catch (error) {
      const current = await getRollbackPlan(service);
      if (current.id === id) throw error;
      await ask(current, true);
    }
  };
  useEffect(() => void getRollbackPlan(service).then(ask).catch(fail), []);
  return (
    <div class="send">
      {question && (
        <Confirmation
          dryRuns={question.dryRuns}
          cancel={onClose}
          confirm={() => void confirm(question.plan).catch(fail)}
        >
          <QuestionText {...question} />
        </Confirmation>
      )}
      <CommandLine text={rollbackCommand(service, agent?.rpcAddress ?? "")} />
      {problem && (
        <p class="problem text" role="alert">
          {problem}
        </p>
      )}
    </div>
  );
}

function QuestionText({ hasChanged, plan: { notes, problems, steps } }: Question): JSX.Element {
  const { service, version } = steps[0]!;
  const changes = steps.flatMap((step) => step.nodes.map((node) => `${node}: ${step.from} → ${step.version}`));
  return (
    <>
      {hasChanged && <p class="warning">The plan has changed, and nothing was run.</p>}
      {[...problems, ...notes].map((text) => (
        <p key={text} class="warning text">
          {shortVersion(text)}
        </p>
      ))}
      <p>
        Deploy {steps.length === 1 ? `version ${shortVersion(version)}` : "the previous versions"} of <b>{service}</b>{" "}
        on {describeTargetCount(changes)}
        {changes.length > 1 && ", 1 at a time"}?
      </p>
      <p class="text">{shortVersion(changes.join(", "))}</p>
    </>
  );
}
