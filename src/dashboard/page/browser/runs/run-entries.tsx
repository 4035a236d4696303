import type { JSX } from "preact";
import { listTag } from "../../../../base/cluster/services.ts";
import { instancesOf } from "../../../../services/instances.ts";
import { withoutColours } from "../../../shared/control-characters.ts";
import { shortVersion } from "../../../shared/format.ts";
import type { Member } from "../../../shared/member.ts";
import { labelRun, type RunEntry, titleOf } from "../../../shared/run.ts";
import { describeFailure, describeOutcome, nameCaller } from "../../../shared/run-texts.ts";
import { useFetched } from "../parts/fetched.tsx";
import { Timestamp } from "../parts/moment.tsx";
import { StateMark } from "../parts/state-mark.tsx";
import { linkTo } from "../place.ts";

export interface ListedRuns {
  readonly runs: readonly RunEntry[];
  readonly unanswered: readonly string[];
}

export function RunRows({ runs }: Pick<ListedRuns, "runs">): JSX.Element {
  return (
    <ul class="rows">
      {runs.map((run) => (
        <RunItem key={run.id} run={run} />
      ))}
    </ul>
  );
}

function RunItem({ run }: { readonly run: RunEntry }): JSX.Element {
  const { deploy, facts, id, startedMs } = run;
  const failure = withoutColours(describeFailure(facts));
  return (
    <li>
      <StateMark {...labelRun(run)} />
      <span class="text">
        <a href={linkTo(["runs", id])}>{shortVersion(titleOf(run))}</a>
        {deploy?.restart && " restart"}
        {facts.caller && ` by ${nameCaller(facts.caller)}`}: {describeOutcome(facts)}
      </span>
      <Timestamp timeMs={startedMs} isAge />
      {failure !== "" && <span class="muted text details">{failure}</span>}
    </li>
  );
}

/** Polls the last deploy of each service, and returns those that are running or have failed. */
export function useOpenDeploys(members: readonly Member[]): readonly RunEntry[] {
  // Poll only if some member has a list of instances, which it gets with its first deploy. This also avoids the request
  // if the agent is HashiCorp Serf.
  const hasDeploys = members.some(({ tags }) => Object.hasOwn(tags, listTag));
  const { value } = useFetched<ListedRuns>(hasDeploys ? "/v1/deploys" : undefined, { againMs: () => 2_000 });
  const exists = ({ deploy }: RunEntry) => members.some((one) => instancesOf(one, deploy!.service).length > 0);
  return value?.runs.filter((run) => run.state === "running" || (run.state === "failed" && exists(run))) ?? [];
}
