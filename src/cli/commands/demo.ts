import { boolean } from "../../base/options/options.ts";
import { defineCommand } from "../command.ts";

export const demoCommand = defineCommand({
  name: "demo",
  usage: "[options]",
  synopsis: "Show failover and deploys in a small cluster on this computer",
  description: [
    "Start a small real cluster on loopback: three web servers, a load balancer, the dashboard, and a visitor that sends requests.",
    "On a terminal, press k to kill a member, r to revive it, e to send an event, d to deploy, b to deploy a broken version and q to quit. Each key prints the equivalent command, which you can also run in a second terminal.",
    "If you revive a member after a deploy, it gets no requests until it has updated itself. Each member answers the query hello.",
    "The demo needs no root, and leaves no process and no file. If a port is taken, the demo uses the next free port. The demo ignores SERF_* variables, and never contacts another agent. Its load balancer is not for production.",
  ],
  example: "demo",
  options: {
    once: {
      type: boolean(),
      default: false,
      doc: "Play each step once, and exit. The exit code is 0 only if each step had its expected result.",
      flag: "once",
    },
  },
  run: async ({ options }, terminal) => (await import("../demo/demo.ts")).runDemo(options.once, terminal),
});
