import type { Command } from "../command.ts";

/** The headings of the overview, each with its commands. */
export const commandsByTask = {
  "Try it out": ["dev", "simulate"],
  "Run a cluster": ["agent", "validate", "join", "leave", "force-leave", "tags", "plugin", "keygen", "keys"],
  "Watch a cluster": ["members", "dashboard", "monitor", "wait"],
  "Manage services": ["services", "register", "deregister", "deploy", "maint"],
  "Start scripts on members": ["run", "event", "query"],
  "Find problems": ["doctor", "info", "healthcheck", "reachability", "rtt"],
  "Other commands": ["completion", "cleanup", "version"],
};

/** Every command by name, in the order of the reference. Each module is loaded on demand, for a fast start. */
export const commandLoaders: Readonly<Record<string, () => Promise<Command>>> = {
  agent: async () => (await import("./agent-bundle.ts")).agentCommand,
  cleanup: async () => (await import("./cleanup.ts")).cleanupCommand,
  completion: async () => (await import("./completion.ts")).completionCommand,
  dashboard: async () => (await import("./dashboard.ts")).dashboardCommand,
  deploy: async () => (await import("./deploy.ts")).deployCommand,
  deregister: async () => (await import("./register.ts")).deregisterCommand,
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
  maint: async () => (await import("./maint.ts")).maintCommand,
  members: async () => (await import("./members.ts")).membersCommand,
  monitor: async () => (await import("./monitor.ts")).monitorCommand,
  plugin: async () => (await import("./plugin.ts")).pluginCommand,
  query: async () => (await import("./query.ts")).queryCommand,
  reachability: async () => (await import("./reachability.ts")).reachabilityCommand,
  register: async () => (await import("./register.ts")).registerCommand,
  rtt: async () => (await import("./rtt.ts")).rttCommand,
  run: async () => (await import("./run.ts")).runCommand,
  services: async () => (await import("./services.ts")).servicesCommand,
  simulate: async () => (await import("./simulate.ts")).simulateCommand,
  tags: async () => (await import("./tags.ts")).tagsCommand,
  validate: async () => (await import("./agent-bundle.ts")).validateCommand,
  version: async () => (await import("./version.ts")).versionCommand,
  wait: async () => (await import("./wait.ts")).waitCommand,
};
