import type { JSX } from "preact";
import { instancesOf } from "../../../services/instances.ts";
import { withoutColours } from "../disturbing.ts";
import type { Member } from "../member.ts";
import { type RunEntry, runStates, titleOf } from "../run.ts";
import { useAnswer } from "./answer.tsx";
import { Moment } from "./moment.tsx";
import { linkTo } from "./place.ts";
import { StateMark } from "./state-mark.tsx";

export interface ListedRuns {
  readonly runs: readonly RunEntry[];
  readonly unanswered: readonly string[];
}

export function RunRows({ runs }: Pick<ListedRuns, "runs">): JSX.Element {
  return (
    <ul class="rows">
      {runs.map((run) => (
        <li key={run.id}>
          <StateMark state={runStates[run.state]} label={run.state} />
          <span class="text">
            <a href={linkTo(["runs", run.id])}>{titleOf(run)}</a> by {run.by}: {run.summary}
          </span>
          <Moment timeMs={run.startedMs} isAge />
          {run.reason && <span class="muted text details">{withoutColours(run.reason)}</span>}
        </li>
      ))}
    </ul>
  );
}

/** Shows the last deploy of each service, if that deploy is running or has failed. */
export function OpenDeploys({ members }: { readonly members: readonly Member[] }): JSX.Element | null {
  const { value } = useAnswer<ListedRuns>("/v1/deploys", { againMs: () => 5_000 });
  const exists = ({ deploy }: RunEntry) => members.some((one) => instancesOf(one, deploy!.service).length > 0);
  const runs = value?.runs.filter((run) => run.state === "running" || (run.state === "failed" && exists(run))) ?? [];
  if (runs.length === 0) return null;
  return (
    <section aria-labelledby="deploys">
      <h2 id="deploys">Deploys</h2>
      <RunRows runs={runs} />
    </section>
  );
}
