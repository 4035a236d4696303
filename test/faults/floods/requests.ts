/** Floods of valid requests: channels and runs from holders of the key, and RPC clients whose user must be found. */

import { connectSerf } from "../../../src/client/index.ts";
import { createSerf } from "../../../src/index.ts";
import type { Serf } from "../../../src/serf/serf.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { leasePort } from "../../support/network/ports.ts";
import { sleep } from "../../support/wait-for.ts";

export interface Offered {
  readonly offered: number;
  readonly dropped: number;
}

/** Keeps `atOnce` attempts under way. An attempt resolves to whether the agent took it. */
async function keepAsking(atOnce: number, seconds: number, attempt: () => Promise<boolean>): Promise<Offered> {
  const endMs = performance.now() + seconds * 1_000;
  let [offered, dropped] = [0, 0];
  const ask = async () => {
    while (performance.now() < endMs) {
      offered++;
      if (!(await attempt())) dropped++;
    }
  };
  await Promise.all(Array.from({ length: atOnce }, ask));
  return { offered, dropped };
}

/** Channels to the services of an agent, on which nothing is sent. Those that it accepts stay for a second. */
export async function floodChannels(target: Agent, key: string, seconds: number): Promise<Offered> {
  // Nothing listens at the advertised port, so a young seed cannot join this node.
  const closed = await leasePort();
  const node = await createSerf({
    nodeName: "flood",
    bind: "127.0.0.1:0",
    memberlist: { advertise: { address: "127.0.0.1", port: closed.port }, keys: [Buffer.from(key, "base64")] },
  });
  const peer = { name: target.name, address: "127.0.0.1", port: target.place.bindPort };
  const services = ["run", "doctor", "checks"];
  let turn = 0;
  const attempt = () =>
    new Promise<boolean>((resolve) => {
      const opened = () =>
        void sleep(1_000).then(() => {
          channel.abort();
          resolve(true);
        });
      const handler = { opened, received: () => undefined, closed: () => resolve(false) };
      const channel = (node as unknown as { serf: Serf }).serf.memberlist.channels.open(
        peer,
        services[turn++ % services.length]!,
        handler,
      );
    });
  return keepAsking(200, seconds, attempt).finally(() => Promise.all([node.shutdown(), closed.release()]));
}

/** Runs with 1 MiB each, through another member. The handler takes 8 at a time. */
export async function floodRuns(target: Agent, caller: Agent, seconds: number): Promise<Offered> {
  const client = await connectSerf({ address: caller.rpcAddress });
  const payload = new Uint8Array(1024 * 1024);
  const attempt = async () => (await client.run("flood", payload, { nodes: [target.name] })).ok;
  return keepAsking(50, seconds, attempt).finally(() => client.close());
}

export const floodHandler = (script = "wc -c") => JSON.stringify({ events: "run:flood", script, concurrency: 8 });

/** The agent looks up the user of each connection, before it finds that the plugin is unknown. */
export function floodOwnerChecks(target: Agent, seconds: number): Promise<Offered> {
  return keepAsking(50, seconds, async () => {
    const client = await connectSerf({ address: target.rpcAddress });
    const error = await client.plugin("configure", { name: "none", options: [] }).catch(String);
    client.close();
    return String(error).includes("No plugin instance named");
  });
}
