import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect } from "vitest";
import { commandHere } from "../../support/agents/command-here.ts";
import { start } from "../runs/run-cluster.ts";

export const quick = { handler: "job", drainMs: 50 };

/** Each member has a shop and a blog. The shop of web-1 is down while the file down-shop-web-1 exists. */
export async function startSites(script: string, size = 2, limits = {}) {
  const declare = (name: string, n: number) =>
    JSON.stringify({ name, port: 80, check: { command: `test ! -e FOLDER/down-${name}-web-${n}`, interval: "300ms" } });
  const members = Array.from({ length: size }, (_, at) => ({
    dataDir: `d${at + 1}`,
    tags: { role: "web" },
    services: [declare("shop", at + 1), declare("blog", at + 1)],
  }));
  const cluster = await start(
    `read -r v; echo "$SERF_SELF_NAME $SERF_RUN_SERVICE $v" >>order; ${script}`,
    members,
    limits,
  );
  const { agents, client, path } = cluster;
  const shown = async (service = "shop") =>
    (await client.services(service)).map(({ health, tags }) => `${health} ${tags["version"] ?? "-"}`).join(", ");
  for (const name of ["shop", "blog"]) await expect.poll(() => shown(name)).toBe(Array(size).fill("up -").join(", "));
  const command = (...args: string[]) => commandHere(args, { SERF_RPC_ADDR: agents[0]!.rpcAddress });
  return {
    ...cluster,
    shown,
    command,
    deploy: (...args: string[]) => command("deploy", "-handler=job", "-drain=50ms", ...args),
    order: () => (existsSync(path("order")) ? readFileSync(path("order"), "utf8").trim().split("\n") : []),
  };
}

/** Returns for each deploy that a member has saved whether it is marked as a rollback, the oldest first. */
export function readRollbackMarks(dataDir: string): boolean[] {
  return readdirSync(`${dataDir}/runs`)
    .filter((name) => name.endsWith(".record"))
    .map((name) => JSON.parse(readFileSync(`${dataDir}/runs/${name}`, "utf8")))
    .sort((one, other) => one.startedMs - other.startedMs)
    .map(({ deploy }) => deploy.rollback === true);
}
