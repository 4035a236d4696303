/** What only the machine around an agent can show: a disk that is full, mounted files, and a host name with several addresses. */

import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { connectSerf } from "../../../src/client/connect.ts";
import { waitForView } from "../../support/agents/agent.ts";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { directions } from "../../support/agents/directions.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { whyNoMounts, withMounts } from "../../support/system/mounts.ts";
import { waitFor } from "../../support/wait-for.ts";

const skip = requirePeer("serf") === undefined || whyNoMounts() !== undefined;

/** Loopback, with ports of its own and mounts of its own. */
async function placeWith(sandbox: Sandbox, mounts: string) {
  const host = { exec: withMounts(mounts), address: loopback };
  return { host, place: { bindPort: await sandbox.port(), rpcPort: await sandbox.port() } };
}

describe.skipIf(skip).concurrent("an agent whose snapshot is on a full disk", () => {
  const sandbox = useSandbox();

  test("an agent logs a full disk, stays a member, and rewrites its snapshot once there is space", {
    timeout: 180_000,
  }, async () => {
    const disk = await sandbox.folder();
    const seed = await sandbox.startAgent({ kind: "debian", name: "seed" });
    const agent = await sandbox.startAgent({
      kind: "ours",
      name: "full",
      join: [seed],
      args: [`-snapshot=${disk}/snapshot`],
      ...(await placeWith(sandbox, `mount -t tmpfs -o size=64k none ${disk}`)),
    });
    await waitForView([seed, agent], { seed: "alive", full: "alive" });
    // The disk as the agent sees it.
    const inside = `/proc/${agent.process.pid}/root${disk}`;
    const filler = join(inside, "filler");
    await writeFile(filler, "x".repeat(1 << 20)).catch(() => undefined);
    const client = await connectSerf({ address: seed.rpcAddress });
    sandbox.onClose(async () => client.close());
    await waitFor(
      async () => {
        await client.userEvent("more", "", { coalesce: false });
        return /\[ERR\] serf: Failed to update snapshot: .*no space left/i.test(agent.log);
      },
      { what: "the disk to be full", deadlineMs: 60_000, intervalMs: 1, witnesses: [agent] },
    );
    await waitForView([seed, agent], { seed: "alive", full: "alive" });
    expect((await agent.command(["event", "while-full"])).code).toBe(0);
    await rm(filler);
    await waitFor(() => agent.log.includes("Finished compaction, successfully recovered from error state"), {
      what: "the snapshot to be written",
      deadlineMs: 60_000,
      witnesses: [agent],
    });
    expect(seed.log).not.toContain("EventMemberFailed");
    await agent.kill();
  });
});

describe.skipIf(whyNoMounts() !== undefined)("an agent whose data directory is on a full disk", () => {
  const sandbox = useSandbox();

  test("a deploy is refused before its drain, and works after a plain run has freed the disk", async () => {
    const disk = await sandbox.folder();
    const handlers = ["-event-handler=run:deploy=true", `-event-handler=run:free=rm ${disk}/filler`];
    const agent = await sandbox.startAgent({
      kind: "ours",
      name: "full",
      args: [`-data-dir=${disk}`, "-service=shop:9000", ...handlers],
      ...(await placeWith(sandbox, `mount -t tmpfs -o size=256k,mode=700 none ${disk}`)),
    });
    await writeFile(`/proc/${agent.process.pid}/root${disk}/filler`, "x".repeat(1 << 20)).catch(() => undefined);
    const deploy = () => askAgent(agent, "deploy", "-drain=100ms", "-wait-healthy=false", "shop", "2");
    const { code, stderr, stdout } = await deploy();
    expect([code, stdout + stderr]).toEqual([1, expect.stringMatching(/refused.*no space left on device. Free some/)]);
    expect(await askAgent(agent, "run", "free")).toMatchObject({ code: 0 });
    expect(await deploy()).toMatchObject({ code: 0 });
  });
});

describe.skipIf(skip).concurrent.each(directions)("a host name with several addresses, $title", (direction) => {
  const sandbox = useSandbox();

  test("a join by a host name with several addresses succeeds if one of them answers", async () => {
    const founder = await sandbox.startAgent({ kind: direction.founder, name: "founder" });
    const hosts = join(await sandbox.folder(), "hosts");
    const addresses = ["127.0.0.7", loopback, "127.0.0.8"];
    await writeFile(hosts, addresses.map((address) => `${address} seeds\n`).join(""));
    const newcomer = await sandbox.startAgent({
      kind: direction.newcomer,
      name: "newcomer",
      args: [`-join=seeds:${founder.place.bindPort}`],
      ...(await placeWith(sandbox, `mount --bind ${hosts} /etc/hosts`)),
    });
    await waitForView([founder, newcomer], { founder: "alive", newcomer: "alive" });
    for (const gone of ["127.0.0.7", "127.0.0.8"]) expect(newcomer.log).toContain(`Failed to join ${gone}: `);
  });
});

describe.skipIf(skip)("a keyring and a tags file that are mounted singly", () => {
  const sandbox = useSandbox();
  const [first, second] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString("base64"));

  test.each(["rw", "ro"])("both can be changed, in a directory that is mounted %s", async (access) => {
    const [outside, inside] = [await sandbox.folder(), await sandbox.folder()];
    const files = { keyring: `["${first}"]`, tags: '{ "role": "a rather long name" }' };
    const mounts = [`mount --bind -o ${access} ${inside} ${inside}`];
    for (const [name, text] of Object.entries(files)) {
      for (const folder of [outside, inside]) await writeFile(join(folder, name), text);
      mounts.push(`mount --bind ${outside}/${name} ${inside}/${name}`);
    }
    const args = [`-keyring-file=${inside}/keyring`, `-tags-file=${inside}/tags`];
    const place = await placeWith(sandbox, mounts.join(" && "));
    const agent = await sandbox.startAgent({ kind: "ours", name: access, args, ...place });
    expect(await agent.command(["tags", "-set=role=web"])).toMatchObject({ code: 0 });
    expect(await agent.command(["keys", `-install=${second}`])).toMatchObject({ code: 0 });
    const read = async (name: string) => JSON.parse(await readFile(join(outside, name), "utf8"));
    expect([await read("keyring"), await read("tags")]).toEqual([[first, second], { role: "web" }]);
  });
});
