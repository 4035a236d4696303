import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { ListedInstance } from "../../../../base/cluster/service-instance.ts";
import { toExactExpression } from "../../../../base/cluster/whole-expression.ts";
import { withoutColours } from "../../../shared/control-characters.ts";
import { shortVersion } from "../../../shared/format.ts";
import type { RollbackPlan, RunEntry } from "../../../shared/run.ts";
import { type FinishOffer, offerFinish } from "../../finish-offer.ts";
import { describeDeploy, describeMissing, describeServing } from "../../run-wording.ts";
import type { ShownService } from "../../shown-service.ts";
import { isHashiCorp } from "../api.ts";
import type { Connection } from "../connection.ts";
import { Headline } from "../parts/state-mark.tsx";
import { linkTo } from "../place.ts";
import { RollbackForm } from "./rollback-form.tsx";
import { RunForm } from "./run-form.tsx";

interface ServiceHeaderProps {
  readonly connection: Connection;
  readonly service: ShownService;
  /** The service's deploys, and all runs of the same handlers that were not deploys, the newest first. */
  readonly deploys: readonly RunEntry[];
  readonly rollback: RollbackPlan | undefined;
}

type Choice = "deploy" | "finish" | "rollback";

/** Shows the state of the service, and the buttons to deploy a version, to finish a deploy or to roll back. */
export function ServiceHeader({
  connection: { agent, doubt },
  deploys,
  rollback,
  service,
}: ServiceHeaderProps): JSX.Element {
  const { explanation, headline, instances, isUnchecked, name, state } = service;
  const [choice, setChoice] = useState<Choice>();
  const last = deploys.find(({ deploy }) => deploy !== undefined);
  const running = findRunning(deploys);
  const mayDeploy = agent?.readOnly === false && !isHashiCorp(agent) && instances.length > 0;
  const steps = rollback?.steps ?? [];
  const finish = offerFinish(last, instances, steps);
  const preset = choice === "finish" ? finish : undefined;
  const close = (): void => {
    setChoice(undefined);
    document.querySelector("main")?.focus({ preventScroll: true });
  };
  const toggles = (one: Choice) =>
    ({ "aria-expanded": choice === one, onClick: () => setChoice(choice === one ? undefined : one) }) as const;
  return (
    <>
      <div class="service-head">
        <Headline
          state={state}
          text={headline}
          more={explanation || (isUnchecked ? "Add a health check to see whether it works." : "")}
        />
        {mayDeploy && doubt === undefined && running === undefined && (
          <p class="check">
            {steps.length > 0 && (
              <button type="button" {...toggles("rollback")}>
                Roll back{steps.length === 1 && ` to ${shortVersion(steps[0]!.version)}`}
              </button>
            )}
            {finish && (
              <button type="button" {...toggles("finish")}>
                {labelFinish(finish)}
              </button>
            )}
            <button type="button" class="main" {...toggles("deploy")}>
              Deploy
            </button>
          </p>
        )}
      </div>
      {mayDeploy && choice && (
        <section aria-label="Deploy" class="card">
          {choice !== "rollback" ? (
            <RunForm
              key={choice}
              agent={agent}
              deploy={{ service: name, handler: preset?.handler ?? last?.name ?? "deploy" }}
              preset={preset && toPreset(preset)}
              onStart={close}
            />
          ) : (
            <RollbackForm agent={agent} service={name} onClose={close} />
          )}
        </section>
      )}
      {running && <DeployState run={running} instances={instances} />}
      {last && deploys[0] !== running && <DeployState run={deploys[0]!} instances={instances} />}
    </>
  );
}

function labelFinish({ lacking, version }: FinishOffer): string {
  if (lacking.length === 0) return `Finish the deploy of ${shortVersion(version)}`;
  return `Deploy ${shortVersion(version)} to ${lacking.length === 1 ? lacking[0] : `${lacking.length} members`}`;
}

function toPreset({ isFiltered, lacking, version }: FinishOffer) {
  return { payload: version, nodes: isFiltered ? lacking.map(toExactExpression).join(" ") : "" };
}

export function findRunning(deploys: readonly RunEntry[]): RunEntry | undefined {
  return deploys.find(({ deploy, state }) => deploy !== undefined && state === "running");
}

interface DeployStateProps {
  readonly run: RunEntry;
  readonly instances: readonly ListedInstance[];
}

/** Shows the progress or the trouble of the last deploy or plain run. Shows nothing if all is well. */
function DeployState({ instances, run }: DeployStateProps): JSX.Element | null {
  const { deploy, id, progress, state } = run;
  const text =
    deploy && state === "ok"
      ? describeMissing(run, instances)
      : `${describeServing(run, instances)} ${describeDeploy(run)}`;
  if (text === "") return null;
  return (
    <p role="status" class={`deploy-state text inline-links ${progress ? "sent" : "suspected"}`}>
      {progress && <progress max={progress.targets} value={progress.done} aria-label="Members done" />}
      <span>
        {withoutColours(text)} <a href={linkTo(["runs", id])}>{progress ? "Show or stop it" : "Show its output"}</a>
      </span>
    </p>
  );
}
