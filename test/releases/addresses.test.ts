/** Agents without -bind replace each other, beside a member of a release and one of HashiCorp Serf. */

import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Agent, AgentOptions } from "../support/agents/agent.ts";
import { whyNoNetworks } from "../support/network/netns.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { inSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: folder = "" } = process.env;
const skip = requirePeer("serf") === undefined || (await whyNoNetworks()) !== undefined;

type Program = Pick<AgentOptions, "kind" | "command">;
const builtIn = (path: string): Program => ({ kind: "ours", command: [process.execPath, join(path, "dist/serf.cjs")] });
const formerPrograms: Record<string, Program> = { "HashiCorp Serf": { kind: "debian" }, [version]: builtIn(folder) };
const endings: readonly (readonly [there: NodeJS.Signals, back: NodeJS.Signals])[] = [
  ["SIGINT", "SIGTERM"],
  ["SIGINT", "SIGKILL"],
  ["SIGTERM", "SIGINT"],
  ["SIGKILL", "SIGKILL"],
];

async function expectNewTag(node: Agent, members: readonly Agent[], step: string): Promise<void> {
  await node.command(["tags", `-set=step=${step}`]);
  for (const member of members) {
    const seen = async () => (await member.members()).find(({ name }) => name === node.name);
    await waitFor(async () => expect(await seen()).toMatchObject({ status: "alive", tags: { step } }), {
      what: `${member.name} to see the tag step=${step}`,
      // The gossip of HashiCorp Serf can miss a member, which then needs a push/pull.
      deadlineMs: 75_000,
      intervalMs: 250,
      witnesses: [member, node],
    });
  }
}

describe.skipIf(skip)(`beside release ${version}`, () => {
  for (const seed of ["hashicorp", "release"])
    for (const [title, former] of Object.entries(formerPrograms))
      test.concurrent.each(endings)(
        `members follow a node from ${title} to today's build by %s and back by %s, with the seed ${seed}`,
        (there, back) =>
          inSandbox(async (sandbox) => {
            const names = ["hashicorp", "release", "node"];
            const hosts = await (await sandbox.network()).addHosts(3);
            const hostOf = (name: string) => hosts[names.indexOf(name)]!;
            const start = (program: Program, name: string, via?: string) => {
              const args = via === undefined ? [] : [`-join=${hostOf(via).address}`];
              return sandbox.startAgent({ ...program, name, host: hostOf(name), args, listen: [] });
            };
            const members = [await start({ kind: "debian" }, "hashicorp")];
            members.push(await start(builtIn(folder), "release", "hashicorp"));
            let node = await start(former, "node", "hashicorp");
            await expectNewTag(node, members, "before");
            for (const [step, signal, program] of [
              ["there", there, { kind: "ours" }],
              ["back", back, former],
            ] as const) {
              node.process.signal(signal);
              await node.process.exited;
              node = await start(program, "node", seed);
              await expectNewTag(node, members, step);
            }
            if (node.kind === "debian") expect(members[0]!.log + node.log).not.toContain("Conflicting address");
          }),
      );
});
