/** A container of Compose, as `docker inspect` describes it. Pure. */

import * as v from "valibot";
import { hostPortsOf } from "../platform/host-ports.ts";
import { servicesInLabels } from "./config.ts";

/** Marks a container that was created only to hold a site's unnamed volumes until the deploy. */
export const placeholderLabel = "serf-ts.placeholder";

const text = v.nullish(v.string(), "");
const optionalList = <S extends v.GenericSchema>(schema: S) => v.nullish(v.array(schema), []);
const bindingSchema = v.object({ HostIp: text, HostPort: text });
const inspectedSchema = v.object({
  Id: v.string(),
  Name: v.string(),
  Created: text,
  Image: text,
  Path: text,
  Args: optionalList(v.string()),
  RestartCount: v.nullish(v.number(), 0),
  State: v.object({ Status: text, ExitCode: v.number(), Health: v.nullish(v.object({ Status: text }), {}) }),
  Config: v.object({
    Image: text,
    Env: optionalList(v.string()),
    Labels: v.nullish(v.record(v.string(), v.string()), {}),
  }),
  HostConfig: v.object({ PortBindings: v.nullish(v.record(v.string(), optionalList(bindingSchema)), {}) }),
  Mounts: optionalList(v.object({ Type: text, Name: text, Source: text, Destination: text, RW: v.boolean() })),
  NetworkSettings: v.object({
    Networks: v.nullish(v.record(v.string(), v.object({ IPAddress: text, Aliases: optionalList(v.string()) })), {}),
  }),
});

export type Container = Readonly<ReturnType<typeof toContainer>>;
/** A volume or bind mount of a container, in the form of an entry of `volumes` in a Compose file. */
export type Mount = Container["mounts"][number];

/** Parses the output of `docker inspect`. Returns the containers sorted by age, the oldest first. */
export function readContainers(json: string): Container[] {
  const containers = v.parse(v.array(inspectedSchema), JSON.parse(json)).map(toContainer);
  return containers.sort((a, b) => a.createdMs - b.createdMs);
}

function toContainer(inspected: v.InferOutput<typeof inspectedSchema>) {
  const { Config, HostConfig, Mounts, NetworkSettings, State } = inspected;
  const label = (key: string) => Config.Labels[`com.docker.compose.${key}`] ?? "";
  return {
    id: inspected.Id,
    name: inspected.Name.replace(/^\//, ""),
    project: label("project"),
    /** The name of the container's service in the Compose file. */
    composeService: label("service"),
    /** False only for the containers that `docker compose up` creates. */
    isOneOff: label("oneoff") !== "False",
    folder: label("project.working_dir"),
    files: label("project.config_files").split(",").filter(Boolean),
    envFiles: label("project.environment_file").split(",").filter(Boolean),
    labels: Config.Labels,
    createdMs: Date.parse(inspected.Created),
    image: Config.Image,
    imageId: inspected.Image,
    command: [inspected.Path, ...inspected.Args],
    environment: Config.Env,
    status: State.Status,
    isStopped: ["created", "exited", "dead"].includes(State.Status),
    /** Such a container has the settings of today's files, so it does not show what has run before. */
    isPlaceholder: State.Status === "created" && placeholderLabel in Config.Labels,
    exitCode: State.ExitCode,
    restarts: inspected.RestartCount,
    health: State.Health.Status,
    networks: Object.keys(NetworkSettings.Networks),
    aliases: Object.values(NetworkSettings.Networks).flatMap(({ Aliases }) => Aliases),
    addresses: Object.values(NetworkSettings.Networks).map(({ IPAddress }) => IPAddress),
    /** The published host ports as they were requested. A port that Docker was left to choose is "". */
    hostPorts: Object.values(HostConfig.PortBindings).flatMap((all) => all.map(({ HostPort }) => HostPort)),
    /** The requested host ports of the services that the container provides. */
    servicePorts: hostPortsOf(servicesInLabels(Config.Labels), HostConfig.PortBindings),
    mounts: Mounts.filter(({ Type }) => Type === "volume" || Type === "bind").map((one) => ({
      type: one.Type,
      source: one.Name || one.Source,
      target: one.Destination,
      read_only: !one.RW,
    })),
  };
}

/**
 * Returns a message if the container has exited, even if Docker then restarted it. Exit code 0 counts only with
 * `countsExitCodeZero`. The first `formerRestarts` restarts do not count.
 */
export function describeExit(
  container: Container,
  { countsExitCodeZero = false, formerRestarts = 0 },
): string | undefined {
  const { exitCode, name, restarts, status } = container;
  if ((status === "exited" || status === "restarting") && (countsExitCodeZero || exitCode !== 0))
    return `${name} has exited with code ${exitCode}`;
  // The message has no exit code, because a restart clears that code.
  return status === "running" && restarts > formerRestarts ? `${name} has exited` : undefined;
}

/** Returns the name of an image without its tag and digest, as Docker prints it. */
export function repositoryOf(image: string): string {
  return image.replace(/(:[^/@]*)?(@.*)?$/, "").replace(/^docker\.io\/(library\/)?/, "");
}
