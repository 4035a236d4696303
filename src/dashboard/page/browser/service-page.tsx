import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { failingStage, type Status } from "../../../services/status/status.ts";
import { withAdvice } from "../../../services/view/site-remarks.ts";
import { countVersions, describeVersions } from "../../../services/view/versions.ts";
import { asSentence, clockTime, count, length } from "../format.ts";
import { balancerStops, instanceStops, siteStops } from "../request-way.ts";
import type { RollbackStep, RunEntry } from "../run.ts";
import { siteRemarks, statusMarks } from "../services.ts";
import type { Outage, Past } from "../strip.ts";
import { useAnswer } from "./answer.tsx";
import { isHashiCorp, type ServiceDetails } from "./api.ts";
import { usePools } from "./balancers-page.tsx";
import type { Connection } from "./connection.ts";
import { InstanceTable } from "./instances.tsx";
import { Moment } from "./moment.tsx";
import { linkTo } from "./place.ts";
import { RequestWay } from "./request-way-view.tsx";
import { RetireService } from "./retire-service.tsx";
import { useRows } from "./rows.tsx";
import { type ListedRuns, RunRows } from "./run-entries.tsx";
import { RunForm } from "./run-form.tsx";
import { type ShownService, useServices } from "./service-table.tsx";
import { NoService } from "./services-page.tsx";
import { Headline, StateMark } from "./state-mark.tsx";
import { Strip, StripScale, usePast } from "./strip-view.tsx";

interface ServicePageProps {
  readonly name: string;
  readonly connection: Connection;
}

const stateTexts: Readonly<Record<Status, string>> = {
  down: "is down",
  maintenance: "is in maintenance",
  degraded: "is up, but needs attention",
  unknown: "may be up",
  up: "is up",
};

/** The page of one service: the path of its requests, and below it the instances, the deploys and the outages. */
export function ServicePage({ connection, name }: ServicePageProps): JSX.Element {
  const { agent } = connection;
  const all = useServices(connection);
  const service = all.find((one) => one.name === name);
  const runs = useAnswer<ListedRuns>("/v1/runs", { againMs: () => 2_000 }).value?.runs ?? [];
  const handlers = new Set(runs.flatMap((run) => (run.deploy?.service === name ? run.name : [])));
  const deploys = runs.filter((run) => (run.deploy ? run.deploy.service === name : handlers.has(run.name)));
  const past = usePast(`service=${encodeURIComponent(name)}&since=1970-01-01T00:00Z`).value;
  return (
    <div class="send service-page">
      {service === undefined && <NoService name={name} />}
      {service && <Head service={service} deploys={deploys} connection={connection} />}
      {service && service.instances.length > 0 && (
        <Present service={service} deploys={deploys} connection={connection} />
      )}
      {service?.instances.length === 0 && <RetireService service={service} all={all} agent={agent} />}
      <div class="columns flush">
        <section aria-labelledby="deploys">
          <h2 id="deploys">Deploys</h2>
          {deploys.length === 0 ? (
            <p class="muted">None that a member remembers.</p>
          ) : (
            <RunRows runs={deploys.slice(0, 10)} />
          )}
        </section>
        {past && <Outages past={past} />}
      </div>
    </div>
  );
}

interface PartProps extends Pick<ServicePageProps, "connection"> {
  readonly service: ShownService;
  /** The service's deploys, and all runs of the same handlers that were not deploys, the newest first. */
  readonly deploys: readonly RunEntry[];
}

/** Shows the state of the service, and the buttons to deploy a version or go back to a former version. */
function Head({ connection: { agent, doubt }, deploys, service }: PartProps): JSX.Element {
  const { cause, instances, name, status } = service;
  const [choice, setChoice] = useState<RollbackStep>();
  const [startedId, setStartedId] = useState("");
  const last = deploys.find(({ deploy }) => deploy !== undefined);
  const running = findRunning(deploys);
  const mayDeploy = agent?.readOnly === false && !isHashiCorp(agent) && doubt === undefined && instances.length > 0;
  const blank = { service: name, handler: last?.name ?? "deploy", version: "", from: "", nodes: [] };
  const toggle = (next: RollbackStep) => setChoice(choice?.version === next.version ? undefined : next);
  const onStart = (id: string): void => {
    setChoice(undefined);
    setStartedId(id);
    document.querySelector("main")?.focus({ preventScroll: true });
  };
  return (
    <>
      <div class="service-head">
        <Headline state={statusMarks[status]} text={`${name} ${stateTexts[status]}`} more={asSentence(cause)} />
        {mayDeploy && running === undefined && (
          <p class="check">
            {last?.rollback?.map((step) => (
              <button
                key={step.version}
                type="button"
                aria-expanded={choice?.version === step.version}
                onClick={() => toggle(step)}
              >
                Go back to {step.version}
              </button>
            ))}
            <button type="button" class="main" aria-expanded={choice?.version === ""} onClick={() => toggle(blank)}>
              Deploy
            </button>
          </p>
        )}
      </div>
      {mayDeploy && choice && (
        <section aria-label="Deploy" class="card">
          <RunForm key={choice.version} agent={agent} deploy={choice} onStart={onStart} />
        </section>
      )}
      {startedId !== "" && !deploys.some(({ id }) => id === startedId) ? (
        <p role="status" class="inline-links">
          <a href={linkTo(["runs", startedId])}>Show the deploy</a> that you have started.
        </p>
      ) : (
        last && <DeployState run={running ?? deploys[0]!} />
      )}
    </>
  );
}

function findRunning(deploys: readonly RunEntry[]): RunEntry | undefined {
  return deploys.find(({ deploy, state }) => deploy !== undefined && state === "running");
}

/** Shows the progress or the trouble of the last deploy or plain run. Shows nothing after a successful deploy. */
function DeployState({ run }: { readonly run: RunEntry }): JSX.Element | null {
  const { deploy, id, progress, state } = run;
  if (deploy && state === "ok") return null;
  return (
    <p role="status" class={`deploy-state text inline-links ${progress ? "sent" : "suspected"}`}>
      {progress && <progress max={progress.targets} value={progress.done} aria-label="Members done" />}
      <span>
        {describeRun(run)} <a href={linkTo(["runs", id])}>{progress ? "Show or stop it" : "Show its output"}</a>
      </span>
    </p>
  );
}

function describeRun({ deploy, name, progress, reason, state, summary }: RunEntry): string {
  if (deploy === undefined)
    return `A plain run of the handler ${name} has followed the last deploy, without its protection.`;
  if (progress) return `Deploying ${deploy.version}: ${progress.done} of ${count(progress.targets, "member")} done.`;
  return `The deploy of ${deploy.version} ${state === "failed" ? "has failed" : "is not confirmed"}: ${reason ?? summary}.`;
}

/**
 * Shows the request path and the instances of a service that still has members. Each poll of the details asks all
 * members, so a larger cluster is polled less often.
 */
function Present({ connection: { view }, deploys, service }: PartProps): JSX.Element {
  const { instances, name } = service;
  const stage = failingStage(service);
  const { problem, value: details } = useAnswer<ServiceDetails>(`/v1/service-details/${encodeURIComponent(name)}`, {
    againMs: () => Math.max(2_000, 100 * view.members.length),
  });
  const pools = usePools().value?.pools ?? [];
  const versions = useMemo(() => countVersions(view.members).get(name), [view.members, name]);
  const running = findRunning(deploys);
  const stops = {
    site: siteStops(instances, Date.now(), stage !== undefined),
    balancers: balancerStops(name, pools, details?.services ?? []),
    instances: instanceStops(instances, details?.services ?? [], running),
  };
  // If the outage lies in the balancers or the instances, advice on the URL would mislead.
  const hasAdvice = stage === undefined || stage === "site";
  const advice = siteRemarks(instances, Date.now()).flatMap((one) => (one.kind === "works" ? [] : withAdvice(one)));
  const notes = [...(hasAdvice ? advice : []), ...(problem ? [problem] : []), ...(details?.problems ?? [])];
  return (
    <>
      <RequestWay stops={stops} place={stage} />
      {notes.slice(0, 10).map((text) => (
        <p key={text} class="muted text">
          {text}
        </p>
      ))}
      <section aria-labelledby="instances">
        <h2 id="instances">Instances</h2>
        {versions && versions.length > 1 && <p class="muted text">Versions: {describeVersions(versions)}</p>}
        <InstanceTable instances={instances} details={details} />
      </section>
    </>
  );
}

function Outages({ past }: { readonly past: Past }): JSX.Element {
  const [service] = past.services;
  const [outages, more] = useRows(service?.outages.toReversed() ?? [], 8);
  return (
    <section aria-labelledby="outages">
      <h2 id="outages">Outages</h2>
      <Strip past={past} service={service} />
      <StripScale />
      {outages.length === 0 && <p class="muted">None recorded{service && ` since ${clockTime(service.sinceMs)}`}.</p>}
      <ul class="rows">
        {outages.map((outage) => (
          <li key={outage.fromMs}>
            <StateMark state={outage.isPlanned ? "maintenance" : "failed"} label={lengthOf(outage, past.nowMs)} />
            <span class="text">{asSentence(outage.cause)}</span>
            <Moment timeMs={outage.fromMs} />
          </li>
        ))}
      </ul>
      {more}
    </section>
  );
}

function lengthOf({ fromMs, isPartial, untilMs }: Outage, nowMs: number): string {
  const ms = (untilMs ?? nowMs) - fromMs;
  if (isPartial && ms < 1_000) return "length unknown";
  return `${isPartial ? "at least " : ""}${length(ms)}${untilMs === undefined ? " so far" : ""}`;
}
