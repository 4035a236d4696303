import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { unknownVersion } from "../../../../base/cluster/services.ts";
import { failingStage } from "../../../../services/status/status.ts";
import { withAdvice } from "../../../../services/view/site-remarks.ts";
import { countVersions, describeVersions } from "../../../../services/view/versions.ts";
import { asSentence, clockTime, formatLength, shortVersion } from "../../../shared/format.ts";
import type { RunEntry } from "../../../shared/run.ts";
import { siteRemarks } from "../../../shared/services.ts";
import type { Outage, OutageHistory } from "../../../shared/strip.ts";
import { buildBalancerBoxes, buildInstanceBoxes, buildSiteBoxes } from "../../request-path.ts";
import { applyRunningDeploy } from "../../shown-instances.ts";
import type { ShownService } from "../../shown-service.ts";
import type { ServiceDetails } from "../api.ts";
import type { Connection } from "../connection.ts";
import { useFetched } from "../parts/fetched.tsx";
import { Timestamp } from "../parts/moment.tsx";
import { useRows } from "../parts/rows.tsx";
import { StateMark } from "../parts/state-mark.tsx";
import { findRunning, ServiceHeader } from "../runs/deploy-controls.tsx";
import { type ListedRuns, RunRows } from "../runs/run-entries.tsx";
import { useRollbackPlan } from "../runs/use-rollback-plan.ts";
import { usePools } from "./balancers-page.tsx";
import { BehindNotes } from "./behind-notes.tsx";
import { InstanceTable } from "./instances.tsx";
import { RequestPath } from "./request-path-view.tsx";
import { RetireService } from "./retire-service.tsx";
import { useServices } from "./service-table.tsx";
import { NoService } from "./services-page.tsx";
import { UptimeStrip, UptimeStripScale, useOutageHistory } from "./strip-view.tsx";

interface ServicePageProps {
  readonly name: string;
  readonly connection: Connection;
}

/** The page of one service: the path of its requests, and below it the instances, the deploys and the outages. */
export function ServicePage({ connection, name }: ServicePageProps): JSX.Element {
  const { agent } = connection;
  const all = useServices(connection);
  const service = all.find((one) => one.name === name);
  const deploys = useFetched<ListedRuns>(`/v1/deploys/${encodeURIComponent(name)}`, { againMs: () => 1_000 });
  const runs = deploys.last?.runs ?? [];
  const last = runs.find(({ deploy }) => deploy !== undefined);
  const rollback = useRollbackPlan(last, service?.instances ?? []);
  const past = useOutageHistory(`service=${encodeURIComponent(name)}&since=1970-01-01T00:00Z`);
  return (
    <div class="send service-page">
      {service === undefined && <NoService name={name} agent={agent} />}
      {service && <ServiceHeader service={service} deploys={runs} rollback={rollback} connection={connection} />}
      {service && service.instances.length > 0 && (
        <RequestPathAndInstances service={service} deploys={runs} connection={connection} />
      )}
      {service?.instances.length === 0 && <RetireService service={service} all={all} agent={agent} />}
      <div class="columns flush">
        {past && <Outages past={past} isChecked={!service?.isUnchecked} />}
        <section aria-labelledby="deploys">
          <h2 id="deploys">Deploys</h2>
          {runs.length === 0 && <p class="muted text">{deploys.last ? "None recorded." : deploys.problem}</p>}
          <RunRows runs={runs.slice(0, 10)} />
          {rollback?.steps.length === 0 && (
            <details>
              <summary>Why there is no rollback</summary>
              <p class="muted text">{shortVersion([...rollback.problems, ...rollback.notes].join(" "))}</p>
            </details>
          )}
        </section>
      </div>
    </div>
  );
}

interface PartProps extends Pick<ServicePageProps, "connection"> {
  readonly service: ShownService;
  /** The service's deploys, and all runs of the same handlers that were not deploys, the newest first. */
  readonly deploys: readonly RunEntry[];
}

/**
 * Shows the request path and the instances of a service that still has members. Each poll of the details asks all
 * members, so a larger cluster is polled less often.
 */
function RequestPathAndInstances({ connection: { doubt, view }, deploys, service }: PartProps): JSX.Element {
  const { name } = service;
  const running = findRunning(deploys);
  const instances = useMemo(() => applyRunningDeploy(service.instances, running), [service, running]);
  const stage = failingStage(service);
  const { problem, value: details } = useFetched<ServiceDetails>(`/v1/service-details/${encodeURIComponent(name)}`, {
    againMs: () => Math.max(2_000, 100 * view.members.length),
  });
  const pools = usePools().last?.pools;
  const versions = useMemo(
    () =>
      countVersions(view.members)
        .get(name)
        ?.filter(([version]) => version !== unknownVersion),
    [view.members, name],
  );
  const boxes = {
    site: buildSiteBoxes(instances, Date.now(), service.isInterrupted),
    balancers: pools && buildBalancerBoxes(name, pools, details?.services ?? []),
    instances: buildInstanceBoxes(instances, details?.services ?? [], running),
  };
  // If the outage lies in the balancers or the instances, advice on the URL would mislead.
  const hasAdvice = stage === undefined || stage === "site";
  const advice = siteRemarks(instances, Date.now()).flatMap((one) => (one.kind === "works" ? [] : withAdvice(one)));
  const notes = [
    ...(hasAdvice ? advice : []),
    ...(problem && doubt === undefined ? [problem] : []),
    ...(details?.problems ?? []),
  ];
  return (
    <>
      <RequestPath boxes={boxes} place={stage} />
      {notes.slice(0, 10).map((text) => (
        <p key={text} class="muted text">
          {text}
        </p>
      ))}
      <BehindNotes instances={service.instances} />
      <section aria-labelledby="instances">
        <h2 id="instances">Instances</h2>
        {versions && versions.length > 1 && (
          <p class="muted text">Versions: {shortVersion(describeVersions(versions))}</p>
        )}
        <InstanceTable instances={instances} details={details} />
      </section>
    </>
  );
}

function Outages({ isChecked, past }: { readonly past: OutageHistory; readonly isChecked: boolean }): JSX.Element {
  const [service] = past.services;
  const [outages, more] = useRows(service?.outages.toReversed() ?? [], 8);
  return (
    <section aria-labelledby="outages">
      <h2 id="outages">Outages</h2>
      <UptimeStrip past={past} service={service} isChecked={isChecked} />
      <UptimeStripScale past={past} />
      {outages.length === 0 && <p class="muted">None recorded{service && ` since ${clockTime(service.sinceMs)}`}.</p>}
      <ul class="rows">
        {outages.map((outage) => (
          <li key={outage.fromMs}>
            <StateMark
              state={outage.isPlanned ? "maintenance" : "failed"}
              label={formatOutageLength(outage, past.nowMs)}
            />
            <span class="text">{asSentence(outage.cause)}</span>
            <Timestamp timeMs={outage.fromMs} />
          </li>
        ))}
      </ul>
      {more}
    </section>
  );
}

function formatOutageLength({ fromMs, isPartial, untilMs }: Outage, nowMs: number): string {
  const ms = (untilMs ?? nowMs) - fromMs;
  if (isPartial && ms < 1_000) return "length unknown";
  return `${isPartial ? "at least " : ""}${formatLength(ms)}${untilMs === undefined ? " so far" : ""}`;
}
