/** Drains that wait for a program with `node.service`, on real sockets. */

import { existsSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { createSerf } from "../../../src/index.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { start } from "../runs/run-cluster.ts";

/** Each member has a shop that sends its headers at once. The body of "/slow" ends when the test ends it. */
async function startShops() {
  const open: ServerResponse[] = [];
  const listen = async () => {
    const server = createServer(({ url }, response) => {
      response.write("begun");
      if (url === "/slow") open.push(response);
      else response.end();
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => server.close().closeAllConnections());
    return (server.address() as { port: number }).port;
  };
  const ports = [await listen(), await listen()];
  const cluster = await start(
    'touch "ran-$SERF_SELF_NAME"',
    ports.map((port) => ({ services: [`shop:${port}/`] })),
  );
  const join = [`127.0.0.1:${cluster.agents[0]!.bound.port}`];
  const program = await createSerf({ nodeName: "front", bind: "127.0.0.1:0", join });
  onTestFinished(() => program.shutdown());
  const shop = program.service("shop");
  await expect.poll(() => shop.instances().length).toBe(2);
  await expect
    .poll(async () => (await cluster.client.services("shop")).map(({ health }) => health))
    .toEqual(["up", "up"]);
  /** Resolves when web-1 has sent the headers. */
  const fetchFromFirst = async (path: string) => {
    for (let key = 0; ; key++) {
      const { url } = await shop.fetch("/", { key: String(key) });
      if (new URL(url).port === String(ports[0])) return shop.fetch(path, { key: String(key) });
    }
  };
  const deploy = (...args: string[]) =>
    commandHere(["deploy", "-handler=job", ...args, "shop", "2"], { SERF_RPC_ADDR: cluster.agents[0]!.rpcAddress });
  return { ...cluster, deploy, fetchFromFirst, open };
}

/** Holds the response until the test ends. Otherwise a garbage collection would close its connection. */
function keepOpen(response: Response): void {
  onTestFinished(() => response.body!.cancel());
}

test("a deploy waits for the end of a response's body, says so, and does not wait for a body that nobody reads", async () => {
  const { client, fetchFromFirst, open, path } = await startShops();
  const unread = await fetchFromFirst("/");
  const body = (await fetchFromFirst("/slow")).text();
  const waits: string[] = [];
  const report = await client.deploy("shop", "2", {
    handler: "job",
    drainMs: 50,
    drainTimeoutMs: 60_000,
    onNotice: (notice) => {
      if (notice.kind !== "waiting") return;
      waits.push(`${notice.reason}, and the script has run: ${existsSync(path("ran-web-1"))}`);
      open[0]!.end(" and ended");
    },
  });
  expect(waits).toEqual(["program on front has requests under way, and the script has run: false"]);
  expect([report.ok, await body, unread.bodyUsed]).toEqual([true, "begun and ended", false]);
  expect(report.drains).toMatchObject([
    { nodes: ["web-1"], state: "confirmed", cutRequests: 0, waitedFor: [{ member: "front", reader: "program" }] },
    { nodes: ["web-2"], state: "confirmed", cutRequests: 0, waitedFor: [] },
  ]);
});

test("a deploy goes on at the limit for requests, and says how many it cuts, also in JSON", async () => {
  const { deploy, fetchFromFirst } = await startShops();
  keepOpen(await fetchFromFirst("/slow"));
  keepOpen(await fetchFromFirst("/slow"));
  const { code, stderr, stdout } = await deploy("-drain=300ms", "-format=json");
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining("will cut 2 requests or WebSockets of web-1, still open after 300ms"),
  ]);
  expect(JSON.parse(stdout).drains).toMatchObject([
    { nodes: ["web-1"], state: "confirmed", cut_requests: 2 },
    { nodes: ["web-2"], cut_requests: 0 },
  ]);
});

test("with -drain 0, a deploy asks nobody", async () => {
  const { agents, deploy, fetchFromFirst } = await startShops();
  keepOpen(await fetchFromFirst("/slow"));
  agents[0]!.askForRoutes = () => expect.unreachable("a member was asked");
  const { code, stderr, stdout } = await deploy("-drain=0", "-format=json");
  expect([code, stderr, JSON.parse(stdout).drains]).toEqual([0, "", undefined]);
});

test("a deploy says once that only its time counts if a member has failed", async () => {
  const { agents, deploy } = await startShops();
  const gone = await createSerf({
    nodeName: "gone",
    bind: "127.0.0.1:0",
    join: [`127.0.0.1:${agents[0]!.bound.port}`],
  });
  await gone.joined;
  await gone.shutdown();
  await expect.poll(() => agents[0]!.members().find(({ name }) => name === "gone")?.status).toBe("failed");
  const { code, stderr, stdout } = await deploy("-drain=50ms", "-format=json");
  expect([code, stderr]).toEqual([
    0,
    "Warning: the drain is not confirmed, because gone is marked as failed. Only the time of -drain covers that\n",
  ]);
  expect(JSON.parse(stdout).drains.map(({ state }: { state: string }) => state)).toEqual([
    "unconfirmed",
    "unconfirmed",
  ]);
});

test("the question about endpoints refuses what is not an address and a port", async () => {
  const { client } = await start("true", [{}]);
  for (const endpoint of ["example.org:80", "10.0.0.1", "10.0.0.1:080", "-test"])
    await expect(client.routes({ endpoints: [endpoint], services: [], draining: [] }, [])).rejects.toThrow("endpoints");
});
