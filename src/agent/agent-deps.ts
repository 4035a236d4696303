import type { Logger } from "../base/host.ts";
import type { NodeHost } from "../host/node-host.ts";
import type { Directory } from "../memberlist/members/directory.ts";
import type { LogBuffer } from "./log/log-buffer.ts";
import type { Telemetry } from "./telemetry/telemetry.ts";

/** The agent's log, with a buffer of its last lines for monitors. */
export interface AgentLogs extends Logger {
  readonly buffer: LogBuffer;
}

/** The objects that an agent uses, apart from its configuration. */
export interface AgentDeps {
  readonly host: NodeHost;
  readonly logs: AgentLogs;
  readonly telemetry: Telemetry;
  /** Undefined if the agent has the process for itself. */
  readonly shared: SharedParts | undefined;
}

/** The objects that an agent shares with other agents in its process. */
export interface SharedParts {
  /** The in-memory store of member names and descriptors. */
  readonly directory: Directory;
  readonly telemetry: Telemetry;
  /** Takes the host that has the agent's sockets, and returns the host that the agent should use. */
  readonly wrapHost: (host: NodeHost) => NodeHost;
  readonly servesRpc: boolean;
}
