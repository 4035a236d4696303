import type { JSX } from "preact";
import { listServices } from "../../../../services/instances.ts";
import { asSentence, fullTime, shortVersion } from "../../../shared/format.ts";
import { type Member, type MemberState, memberStates } from "../../../shared/member.ts";
import { kindOf, labelRun, type Run, type RunRow, runStates, titleOf, wasStopped } from "../../../shared/run.ts";
import { describeOutcome, describeResult, nameCaller } from "../../../shared/run-texts.ts";
import { describeMissing, describeServing } from "../../run-wording.ts";
import { type AgentInfo, stopRun } from "../api.ts";
import { Action } from "../parts/action.tsx";
import { useFetched, WhenFetched } from "../parts/fetched.tsx";
import { MemberLink } from "../parts/member-link.tsx";
import { Output } from "../parts/output-view.tsx";
import { useRows } from "../parts/rows.tsx";
import { Headline, StateMark } from "../parts/state-mark.tsx";
import { linkTo } from "../place.ts";

const unsigned = " (unsigned)";
const stateTexts = { running: "is running", ok: "succeeded", failed: "did not succeed", unknown: "is not confirmed" };

interface ClusterProps {
  readonly agent: AgentInfo | undefined;
  /** Without the members, the page does not say which versions serve. */
  readonly members?: readonly Member[] | undefined;
}

/** The page of one run or deploy: the status and output of each member, failures first. */
export function RunPage({ agent, id, members }: ClusterProps & { readonly id: string }): JSX.Element {
  const answer = useFetched<Run>(`/v1/runs/${encodeURIComponent(id)}`, {
    againMs: (run) =>
      run === undefined || run.state === "unknown" ? 15_000 : run.state === "running" ? 1_000 : undefined,
  });
  return <WhenFetched answer={answer}>{(run) => <RunResults run={run} agent={agent} members={members} />}</WhenFetched>;
}

function RunResults({ agent, members = [], run }: ClusterProps & { readonly run: Run }): JSX.Element {
  const { deploy, dryRun, facts, id, notes = [], startedMs, state, stoppable } = run;
  const { caller, failure } = facts;
  // A member that has died does not know the result that the run's caller has given it.
  const results = run.results.map((row) => (row.node === failure?.node ? { ...row, ...failure } : row));
  const instances = deploy ? listServices(members, deploy.service) : [];
  const note = describeServing(run, instances) || describeMissing(run, instances);
  const rank = (row: RunRow): number => memberStates.indexOf(stateOfRow(row));
  const [rows, more] = useRows(
    results.toSorted((one, other) => rank(one) - rank(other)),
    50,
  );
  const verdict = state !== "running" && wasStopped(facts) ? "was stopped" : stateTexts[state];
  const text = `${dryRun ? "The dry run" : deploy ? `The ${kindOf(run)} of` : "The run"} ${titleOf(run)} ${verdict}`;
  return (
    <div class="send">
      <Headline
        state={dryRun && state === "ok" ? "left" : labelRun(run).state}
        text={shortVersion(text)}
        more={describeOutcome(facts)}
      />
      {run.waiting && <p class="warning text">Waiting: {run.waiting}</p>}
      {startedMs !== undefined && caller && (
        <p class="muted text">
          Started {fullTime(startedMs)} by {nameCaller(caller, unsigned)}
        </p>
      )}
      {run.warnings?.map((warning) => (
        <p key={warning} class="warning text">
          {asSentence(warning)}
        </p>
      ))}
      {deploy && !dryRun && (
        <p>
          <a href={linkTo(["services", deploy.service])}>Show the service {deploy.service}</a>
        </p>
      )}
      {notes.length > 0 && <p class="text">{notes.join(" ")}</p>}
      {note !== "" && <p class="warning text">{note}</p>}
      {state === "running" && !stoppable && (
        <p class="muted">To end it: serf run -cancel {id}, with -sign if it is signed.</p>
      )}
      {stoppable && agent?.readOnly === false && !dryRun && (
        <Action label="Start no more scripts" done="Waiting for the running scripts." act={() => stopRun(id)} />
      )}
      <ul class="rows">
        {rows.map((row) => (
          <li key={row.node}>
            <StateMark state={stateOfRow(row)} label={row.status} />
            <span class="text">
              <MemberLink name={row.node} /> {describeResult(row, unsigned)}
            </span>
            <span class="muted">{row.durationMs > 0 && `${(row.durationMs / 1000).toFixed(1)} s`}</span>
            {row.output !== "" && <Output text={`${row.outputCut ? "[the beginning is cut]\n" : ""}${row.output}`} />}
          </li>
        ))}
      </ul>
      <p>{more}</p>
    </div>
  );
}

function stateOfRow({ status }: RunRow): MemberState {
  return runStates[status as keyof typeof runStates] ?? "failed";
}
