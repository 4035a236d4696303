/** From what the engine reports about one container to its state and its instances. */

import { constants } from "node:os";
import type { Checked } from "../../base/options/options.ts";
import { isLocalAddress } from "../../services/instance-list.ts";
import type { PluginServiceOptions } from "../plugin.ts";
import type { Container } from "./engine.ts";
import { readLabels } from "./labels.ts";

/** A container that still runs this long after its stop timeout has ignored the signal. */
const killMsMax = 5_000;
const verdicts: Record<string, PluginServiceOptions["health"]> = {
  starting: "starting",
  healthy: "up",
  unhealthy: "down",
};

/** `signals` has the last time of each signal. `seenMs` is when the engine last listed the container. */
export function stateOf(
  { State, Config }: Container,
  signals: ReadonlyMap<number, number> | undefined,
  seenMs: number,
) {
  if (State.Status !== "running") return State.Status;
  const stops = [Config.StopSignal, "TERM", "KILL"].map((name) => signals?.get(signalNumber(name)) ?? 0);
  const stopMs = Math.max(...stops);
  const hasSurvived = Config.StopTimeout >= 0 && seenMs > stopMs + Config.StopTimeout * 1000 + killMsMax;
  if (stopMs > State.StartedAt && !hasSurvived) return "stopping";
  return State.Health.Status in verdicts ? State.Health.Status : "running";
}

/** A container that is paused or stopping has none. So it must pass a new check when it comes back. */
export function instancesIn(container: Container, id: string, state: string, nodeAddress: string) {
  const { services, problems } = readLabels(container.Config.Labels);
  const instances: PluginServiceOptions[] = [];
  for (const service of state === "running" || state in verdicts ? services : []) {
    const found = findEndpoint(container, service.port, nodeAddress);
    if ("problem" in found) problems.push(found.problem);
    else instances.push({ ...service, ...found.value, id, health: verdicts[state] });
  }
  return { instances, problems };
}

/** Without an address, the instance follows that of the node. */
function findEndpoint(container: Container, port: number, node: string): Checked<{ address?: string; port: number }> {
  if (container.HostConfig.NetworkMode === "host") return { value: { port } };
  const { Networks, Ports } = container.NetworkSettings;
  const network = container.Config.Labels["serf.network"];
  if (network) {
    const address = Networks[network]?.IPAddress || Networks[network]?.GlobalIPv6Address;
    if (address) return { value: { address, port } };
    return {
      problem: `no address in the network ${network}. Set serf.network to one of: ${Object.keys(Networks).join(", ")}`,
    };
  }
  const [wildcard, host] = node.includes(":") ? ["::", `[${node}]`] : ["0.0.0.0", node];
  const bindings = (Ports[`${port}/tcp`] ?? []).filter(({ HostPort }) => HostPort !== "");
  const atNode = bindings.find(({ HostIp }) => [node, wildcard, ""].includes(HostIp));
  if (atNode) return { value: { port: Number(atNode.HostPort) } };
  const other = bindings.find(({ HostIp }) => !["0.0.0.0", "::"].includes(HostIp) && !isLocalAddress(HostIp));
  if (other) return { value: { address: other.HostIp, port: Number(other.HostPort) } };
  const how = bindings[0] ? `published only on ${bindings[0].HostIp}` : "not published";
  return {
    problem: `the container's port ${port} is ${how}. Run it with -p ${host}::${port}, or set the label serf.network`,
  };
}

/** Accepts "3", "QUIT", "SIGQUIT" and "SIGRTMIN+3". */
function signalNumber(given: string): number {
  const [, name = "", offset = 0] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(given.toUpperCase()) ?? [];
  const numbers: Record<string, number> = { ...constants.signals, SIGRTMIN: 34, SIGRTMAX: 64 };
  return (numbers[`SIG${name}`] ?? Number(name)) + Number(offset);
}
