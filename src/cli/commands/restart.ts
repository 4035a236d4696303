import { defineCommand } from "../command.ts";
import { planOptions } from "../run/options.ts";
import { performPlan } from "../run/perform-plan.ts";

export const restartCommand = defineCommand({
  name: "restart",
  usage: "[options] service",
  synopsis: "Restart one service, member by member",
  description: [
    "Restart a service: each member deploys its current version again, with the handler of its last deploy. Drains and health checks work as in serf deploy. The script also gets SERF_RUN_RESTART=1.",
    "With serf compose-deploy, the application and its workers get new containers, which read the present .env and secrets. Migrations and other jobs run again. Their images stay the same, and databases keep running.",
    "The exit code is 0 only if each member has restarted. Your own script must therefore restart the service even if the version is the same.",
  ],
  example: "restart shop",
  options: planOptions,
  takesLateFlags: true,
  argument: "services",
  run: (invocation, terminal) => performPlan("restart", invocation, terminal),
});
