/** The cache of records saves decoding only if a peer writes the same bytes for a member as serf-ts does. */

import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { emptyBytes } from "../../../src/base/bytes.ts";
import { createLabel } from "../../../src/wire/label.ts";
import type { NodeStateRecord, StateExchange } from "../../../src/wire/messages.ts";
import { RecordCache } from "../../../src/wire/record-cache.ts";
import { encodeStateExchange } from "../../../src/wire/state-exchange.ts";
import { StreamDecoder } from "../../../src/wire/stream-decoder.ts";
import type { Agent } from "../../support/agents/agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

/** Sends the agent a push/pull with these records, and returns the records of its answer. */
async function pushPull(agent: Agent, nodes: NodeStateRecord[], cache?: RecordCache) {
  const socket = connect(agent.place.bindPort, loopback);
  socket.write(encodeStateExchange({ join: false, nodes, userState: emptyBytes }));
  const decoder = new StreamDecoder({ label: createLabel(""), keys: [], verifyIncoming: true }, cache);
  decoder.push(await buffer(socket));
  return (decoder.next() as StateExchange).nodes;
}

test.skipIf(requirePeer("serf") === undefined)(
  "the state of a HashiCorp Serf agent has the records that a serf-ts agent has cached",
  async () => {
    const args = ["-tag=role=web", `-tag=id=${"7".repeat(300)}`];
    const seed = await sandbox.startAgent({ kind: "debian", name: "seed", args, profile: "lan" });
    const [ofSeed] = await pushPull(seed, []);
    const agent = await sandbox.startAgent({ kind: "ours", name: "own", join: [seed], profile: "lan" });

    // An agent on loopback sends its address in 4 bytes. So the test adds a member with an address of 16 bytes.
    // It tells both agents, because neither would learn of a member that the other one already suspects.
    const name = "web-i-0123456789abcdef0.eu-west-1.internal";
    const added = { ...ofSeed!, name, port: await sandbox.port(), incarnation: 300, isAddressLong: true };
    for (const each of [seed, agent]) await pushPull(each, [added]);

    // The added member answers no probe. Its records differ while only one of the agents suspects it.
    await waitFor(
      async () => {
        const sent = await pushPull(agent, []);
        const cache = new RecordCache();
        cache.encode(sent);
        const hits = (await pushPull(seed, [], cache)).filter((record) => sent.includes(record));
        expect(Object.fromEntries(hits.map((hit) => [hit.name, hit.isAddressLong]))).toStrictEqual({
          seed: undefined,
          [name]: true,
        });
      },
      { what: "both agents to send the same records", witnesses: [seed, agent] },
    );
  },
);
