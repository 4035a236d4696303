import type { Plugin } from "../plugin.ts";

export interface BuiltInPlugin {
  /** A copy of the plugin's own description, so that plugins can be listed without being loaded. */
  readonly description: string;
  /** The plugin controls programs by signals, which Windows lacks. */
  readonly needsUnix?: true;
  /**
   * Without options, the plugin only answers calls from other plugins. So a plugin instance that exists only for those
   * calls gets its thread at the first call.
   */
  readonly startsOnDemand?: true;
  /** How drains ask the plugin. "balancer" is a copy of its declaration, for the time before it is loaded. */
  readonly consumer?: "balancer" | "dns" | "template";
  load(): Promise<{ readonly plugin: Plugin }>;
}

/** The built-in plugins by name. Only the threads that run a plugin load it. */
export const builtInPlugins: Readonly<Record<string, BuiltInPlugin>> = {
  hosts: {
    description: "Writes the names and addresses of the members into /etc/hosts",
    load: () => import("./hosts/index.ts"),
  },
  monitoring: {
    description: "Writes the members as targets for Prometheus and hosts for Nagios",
    load: () => import("./monitoring/index.ts"),
  },
  template: {
    description: "Writes files from Handlebars templates each time the members change",
    startsOnDemand: true,
    consumer: "template",
    load: () => import("./template/index.ts"),
  },
  dashboard: {
    description: "Serves a page, an HTTP API and metrics of the cluster",
    load: () => import("./dashboard/index.ts"),
  },
  dns: {
    description: "Answers DNS queries for members by node name, role and tag",
    consumer: "dns",
    load: () => import("./dns/index.ts"),
  },
  webhook: {
    description: "Posts events to URLs and chats, and receives events and queries by HTTP",
    load: () => import("./webhook/index.ts"),
  },
  haproxy: {
    description: "Balances connections between members with HAProxy",
    needsUnix: true,
    consumer: "balancer",
    load: () => import("./haproxy/index.ts"),
  },
  process: {
    description: "Runs, checks and restarts programs next to the agent",
    needsUnix: true,
    load: () => import("./process/index.ts"),
  },
  check: {
    description: "Checks services by HTTP, TCP or command. Load balancers and DNS leave out nodes that fail",
    load: () => import("./check/index.ts"),
  },
  docker: {
    description: "Registers Docker and Podman containers as instances of services, by their labels",
    load: () => import("./docker/index.ts"),
  },
  nginx: {
    description: "Balances requests between members with nginx",
    needsUnix: true,
    consumer: "balancer",
    load: () => import("./nginx/index.ts"),
  },
};
