import type { Command } from "../command.ts";

/** Every command by name, in the order of the overview. Each module is loaded on demand, for a fast start. */
export const commandLoaders: Readonly<Record<string, () => Promise<Command>>> = {
  agent: async () => (await import("./agent-bundle.ts")).agentCommand,
  completion: async () => (await import("./completion.ts")).completionCommand,
  dashboard: async () => (await import("./dashboard.ts")).dashboardCommand,
  dev: async () => (await import("./agent-bundle.ts")).devCommand,
  doctor: async () => (await import("./doctor.ts")).doctorCommand,
  event: async () => (await import("./event.ts")).eventCommand,
  "force-leave": async () => (await import("./force-leave.ts")).forceLeaveCommand,
  healthcheck: async () => (await import("./healthcheck.ts")).healthcheckCommand,
  info: async () => (await import("./info.ts")).infoCommand,
  join: async () => (await import("./join.ts")).joinCommand,
  keygen: async () => (await import("./keygen.ts")).keygenCommand,
  keys: async () => (await import("./keys.ts")).keysCommand,
  leave: async () => (await import("./leave.ts")).leaveCommand,
  members: async () => (await import("./members.ts")).membersCommand,
  monitor: async () => (await import("./monitor.ts")).monitorCommand,
  plugin: async () => (await import("./plugin.ts")).pluginCommand,
  query: async () => (await import("./query.ts")).queryCommand,
  reachability: async () => (await import("./reachability.ts")).reachabilityCommand,
  rtt: async () => (await import("./rtt.ts")).rttCommand,
  run: async () => (await import("./run.ts")).runCommand,
  simulate: async () => (await import("./simulate.ts")).simulateCommand,
  tags: async () => (await import("./tags.ts")).tagsCommand,
  version: async () => (await import("./version.ts")).versionCommand,
  wait: async () => (await import("./wait.ts")).waitCommand,
};
