import { setTimeout as sleep } from "node:timers/promises";
import { untilAborted } from "../../api-helpers/abort.ts";
import { isCutOff, isNodeHealthy, maintenanceOf } from "../../base/cluster/services.ts";
import { messageOf, noProblem } from "../../base/errors.ts";
import type { Timers } from "../../base/host.ts";
import { explainResult } from "../../base/text/check-result.ts";
import { type CheckStatus, readStatuses, statusOf } from "../../checks/status.ts";
import type { CheckView } from "../../rpc/checks.ts";
import type { Serf } from "../../serf/serf.ts";
import { instanceKey, isAvailable, servicesOf } from "../../services/instances.ts";
import { crashedId } from "../../services/own/deployed.ts";
import type { OwnInstances } from "../../services/own/own-instances.ts";
import type { AttachedPrograms } from "../../services/programs/attached-programs.ts";
import { type AgentPlugins, instancesOfPlugin } from "../rpc/served-agent.ts";
import { askForChecks, serveChecks } from "./check-channel.ts";
import { readContainers } from "./containers.ts";

/** The outcome of waiting for the checks of a node. */
export interface HealthVerdict {
  readonly passed: boolean;
  /** The number of checks. With 0, nothing was tested. */
  readonly checks: number;
  /** Why the node is not healthy. Empty if all checks have passed. */
  readonly problem: string;
}

interface Check extends CheckView {
  /** When the latest execution of the check began. Undefined unless that execution passed. */
  readonly passedMs: number | undefined;
  /** If the plugin `check` runs this check: the name of the plugin instance. */
  readonly instance?: string;
  /** Only for the check of a service: its passes in a row since the run's script, and how many it needs. */
  readonly passes?: { readonly inRow: number; readonly needed: number };
}

interface CheckedAgent {
  readonly serf: Serf;
  readonly plugins: AgentPlugins | undefined;
  readonly programs: Pick<AttachedPrograms, "checkOf" | "requestChecks">;
}

const pollMs = 100;
/** The poll interval when waiting for one service. It is shorter, because such a poll asks no plugin. */
const pollServiceMs = 20;
/**
 * How often programs and the plugin `check` are asked to repeat a check that has not passed yet. So a check with a long
 * interval of its own does not delay a run.
 */
const askAgainMs = 5_000;
const pluginAnswerMsMax = 2_000;
const resultLengthMax = 1_000;

/** The checks of an agent: those of its services, and those that the plugin `check` runs. */
export class AgentHealth {
  private readonly agent: CheckedAgent;
  private readonly instances: OwnInstances;
  private readonly timers: Timers;

  /** @internal */
  constructor(agent: CheckedAgent, instances: OwnInstances, timers: Timers) {
    this.timers = timers;
    this.agent = agent;
    this.instances = instances;
    serveChecks(agent.serf, () => this.checks());
  }

  /** Returns the checks of this node, or asks another member. Rejects with UNKNOWN_MEMBER, NOT_SUPPORTED or SEND_FAILED. */
  async checks(node = ""): Promise<readonly CheckView[]> {
    const { serf } = this.agent;
    if (node !== "" && node !== serf.localMember.name) return askForChecks(serf, this.timers, node);
    return (await this.collectChecks()).map(({ passedMs, instance: _, passes: __, ...view }) =>
      view.state === "down" ? { ...view, isRecovering: passedMs !== undefined } : view,
    );
  }

  /**
   * Resolves when every check has passed again, and the tags put the node into its pools. An instance needs `rise`
   * passes in a row. Checks that began before the call do not count. If the signal fires first, the result names what
   * is missing. With `allowsMaintenance`, a node in maintenance needs only to pass its checks. With `service`, only
   * that service's instances count. Each of the `returning` services must have instances again.
   */
  async untilPassed(
    signal: AbortSignal,
    allowsMaintenance = false,
    service?: string,
    returning: readonly string[] = [],
  ): Promise<HealthVerdict> {
    const { plugins, serf } = this.agent;
    if (service !== undefined) await readContainers(plugins, service, signal);
    const sinceMs = Date.now();
    // Times are in whole milliseconds, so wait until a new check gets a later time than `sinceMs`.
    await sleep(2);
    for (const [, check] of this.instances.requiredChecks(service)) check.resetPasses();
    for (let askMs = 0; ;) {
      // Look for missing services before collecting the checks, so that the checks cover each service that is back.
      const absences = returning.flatMap((one) => this.instances.whyNotServing(one) || []);
      const checks = await this.collectChecks(service);
      const open = checks.filter((check) => problemOf(check, sinceMs) !== undefined);
      for (const { service, id = service } of open) this.instances.checks.speedUpCheck(instanceKey({ service, id }));
      if (performance.now() >= askMs) {
        askMs = performance.now() + askAgainMs;
        this.triggerPluginChecks(open);
        if (open.length > 0) this.agent.programs.requestChecks();
      }
      const problem =
        checks.flatMap((check) => problemOf(check, sinceMs) ?? []).join("; ") ||
        absences.join("; ") ||
        (service === undefined ? this.findProblemInTags(allowsMaintenance) : this.instances.whyNotServing(service));
      const count = checks.length + (service === undefined ? 0 : this.instances.countCheckedByPlugins(service));
      if (problem === noProblem || signal.aborted || serf.state !== "alive")
        return { passed: problem === noProblem, checks: count, problem };
      await sleep(service === undefined ? pollMs : pollServiceMs);
    }
  }

  /** Asks the plugin `check` to run these checks now. Errors are ignored: `collectChecks` reports a silent plugin. */
  private triggerPluginChecks(checks: readonly Check[]): void {
    for (const name of new Set(checks.flatMap(({ instance }) => instance ?? [])))
      this.agent.plugins?.perform("call", { name, action: "run", words: [] }).catch(() => undefined);
  }

  private findProblemInTags(allowsMaintenance: boolean): string {
    const { localMember: self, state } = this.agent.serf;
    if (state !== "alive") return "the agent is stopping";
    if (maintenanceOf(self) !== undefined) return allowsMaintenance ? "" : "the node is in maintenance";
    if (isCutOff(self)) return "no member can connect to the node";
    if (!isNodeHealthy(self)) return "the node has the tag check=down";
    const missing = servicesOf({ ...self, instances: this.instances.list }).filter(
      (one) => !isAvailable(one) && one.health !== "maintenance" && one.id !== crashedId,
    );
    return missing.map((one) => `${instanceKey(one)} is ${one.health}`).join("; ");
  }

  private async collectChecks(only?: string): Promise<readonly Check[]> {
    const { plugins, programs } = this.agent;
    const ofPlugins = plugins === undefined || only !== undefined ? [] : await fetchPluginChecks(plugins);
    const ofServices = this.instances.requiredChecks(only).map(([{ service, id }, check]) => ({
      ...toCheck(statusOf(check)),
      passes: { inRow: check.passesInRow, needed: check.options.rise },
      service,
      ...(id !== service && { id }),
    }));
    const ofPrograms = this.instances.requiredInstances(only).flatMap((one): Check | [] => {
      const { service, id, health: state = "starting" } = one;
      const check = programs.checkOf(one);
      return check === undefined
        ? []
        : { name: instanceKey(one), service, ...(id !== service && { id }), state, ...check };
    });
    return [...ofServices, ...ofPrograms, ...ofPlugins].map((check) => ({
      ...check,
      name: cut(check.name),
      result: cut(check.result),
    }));
  }
}

function problemOf(check: Check, sinceMs: number): string | undefined {
  const { name, state, passedMs, passes } = check;
  const result = explainResult(check);
  if (state === "down") return `${name} is down: ${result}`;
  if (passedMs === undefined && result !== "") return `${name} has not passed: ${result}`;
  if (passedMs === undefined || passedMs <= sinceMs) return `${name} was not checked again yet`;
  if (passes !== undefined && passes.inRow < passes.needed)
    return `${name} has passed only ${passes.inRow} of ${passes.needed} checks in a row`;
  return undefined;
}

/** Asks the plugin `check` for its checks. A plugin instance that does not answer counts as one "starting" check. */
async function fetchPluginChecks(plugins: AgentPlugins): Promise<readonly Check[]> {
  const asked = (await instancesOfPlugin(plugins, "check")).map(async (name): Promise<readonly Check[]> => {
    try {
      const ask = () => plugins.perform("call", { name, action: "status", words: [] });
      const answer = await untilAborted(AbortSignal.timeout(pluginAnswerMsMax), ask);
      return readStatuses(answer).map((status) => ({ ...toCheck(status), instance: name }));
    } catch (error) {
      return [{ name, service: "", state: "starting", result: messageOf(error), sinceMs: 0, passedMs: undefined }];
    }
  });
  return (await Promise.all(asked)).flat();
}

function toCheck(status: CheckStatus): Check {
  const { name, state, since, result, output, role, passed_at: passed, returns_in_seconds: waits } = status;
  const common = {
    ...(role !== undefined && { role }),
    sinceMs: since === null ? 0 : Date.parse(since),
    passedMs: passed === null ? undefined : Date.parse(passed),
  };
  if (waits > 0)
    return { name, service: "", state: "down", result: `it flapped, and is back in ${waits} s`, ...common };
  return {
    name,
    service: "",
    state: state === "unknown" ? "starting" : state,
    result,
    ...(output !== undefined && { output }),
    ...common,
  };
}

function cut(text: string): string {
  return text.length > resultLengthMax ? `${text.slice(0, resultLengthMax)}… (cut)` : text;
}
