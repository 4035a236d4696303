import { untilAborted } from "../../api/abort.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { describeInstance, hasPort, listServices } from "../../services/instances.ts";
import { type Declaration, toAnnounced } from "../../services/own/declaration.ts";
import { drainedEndpoints } from "../../services/readers/drained-endpoints.ts";
import { untilLetGo } from "../../services/readers/let-go.ts";
import { describeNote, Readers } from "../../services/readers/readers.ts";
import { askForRoutes } from "../../services/readers/route-channel.ts";
import type { ServiceDeps } from "./deps.ts";

/**
 * Resolves when no reader routes to the instances that a program has removed, when one is stuck, or when `stopped`
 * fires. The program finishes its own requests, and stays in pools by tag until it leaves, so neither counts.
 */
export async function awaitRouting(deps: ServiceDeps, removed: readonly Declaration[], stopped: AbortSignal) {
  const { catalog, host, serf } = deps;
  const { clock, logger, timers } = host;
  const self = serf.localMember;
  const instances = removed.map((one) => describeInstance(self, toAnnounced(one)));
  const services = [...new Set(removed.map(({ service }) => service))];
  const readers = new Readers((question, members) => askForRoutes({ serf, timers }, question, members));
  const judge = () => {
    // The program may have provided a successor at the same port meanwhile.
    const endpoints = drainedEndpoints(instances, listServices(serf.members().map((one) => catalog.describe(one))));
    const question = { endpoints, services, draining: [self.name] };
    return readers.judgeDrain(question, ({ service }) => services.includes(service));
  };
  const sleep = (ms: number) => new Promise<boolean>((resolve) => timers.after(ms, () => resolve(!stopped.aborted)));
  const plan = { minimumMs: 0, requestsMs: undefined };
  const wait = () => untilLetGo(plan, { judge, sleep, nowMs: () => clock.monotonicMs(), waitsFor: () => undefined });
  const outcome = instances.some(hasPort) ? await untilAborted(stopped, wait).catch(() => undefined) : undefined;
  if (outcome?.kind === "stuck")
    logger.log("WARN", escapeUnprintable(`serf: the drain ends, although ${describeNote(outcome.routing[0]!)}`));
}
