/**
 * A member comes back under its old name at another address, while the others still remember the old one. Debian's results are the reference's, but that
 * ours do not wait until a member that failed is forgotten: see docs/reference/DIFFERENCES.md.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { directions } from "../../support/agents/directions.ts";
import type { Kind } from "../../support/agents/serf-command.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { type Sandbox, useSandbox } from "../../support/sandbox.ts";
import { sleep, waitFor } from "../../support/wait-for.ts";

const skip = requirePeer("serf") === undefined;

for (const { title, founder: stayingKind, newcomer: movingKind } of directions) {
  const story = movingKind === "debian" ? tellOfDebian : tellOfOurs;
  describe.skipIf(skip).concurrent(`same name, another port: ${title}`, () => story(stayingKind));
}

describe.concurrent("same name, another port: serf-ts joins serf-ts", () => {
  const sandbox = useSandbox();

  test("a serf-ts agent at a new port gets its name within 10 s right after its old process is killed", {
    concurrent: false,
  }, async () => {
    const { newcomer, staying } = await startReplaced(sandbox, "ours", "ours");
    await waitForMove(staying, newcomer, 10_000);
  });

  test("a serf-ts agent at a new port gets its name within 10 s after its old process is marked as failed", {
    concurrent: false,
  }, async () => {
    const staying = await startWithFailed(sandbox, "ours");
    const newcomer = await sandbox.startAgent({ kind: "ours", name: "moving", join: staying });
    await waitForMove(staying, newcomer, 10_000);
  });
});

function tellOfDebian(stayingKind: Kind): void {
  const sandbox = useSandbox();
  let staying: readonly Agent[];

  test("a HashiCorp Serf agent at a new port loses the name vote and exits if the old one is listed as alive", {
    concurrent: false,
  }, async () => {
    const { newcomer, ...cluster } = await startReplaced(sandbox, stayingKind, "debian");
    staying = cluster.staying;
    expect(await newcomer.process.exited).toBe(0);
    expect(newcomer.log).toContain("minority in name conflict resolution");
  });

  test("the members mark a killed agent as failed after its replacement has lost the name vote", {
    concurrent: false,
  }, async () => {
    await waitForView(staying, { first: "alive", second: "alive", moving: "failed" });
  });

  const isFreeAtOnce = stayingKind === "ours";
  const title = isFreeAtOnce
    ? "serf-ts members let a new agent take a failed member's name within 10 s"
    : "HashiCorp Serf members let a new agent take a failed member's name once they forget the old address";
  test(title, { concurrent: false }, async () => {
    const newcomer = await sandbox.startAgent({ kind: "debian", name: "moving", join: staying });
    // The others keep a dead address as long as they gossip to the dead: 15 s in the local profile, 30 s in the LAN's.
    await waitForMove(staying, newcomer, isFreeAtOnce ? 10_000 : 90_000);
  });
}

/** Faster than the reference as long as the others do not know of the death, or are ours: see docs/reference/DIFFERENCES.md. */
function tellOfOurs(stayingKind: Kind): void {
  const sandbox = useSandbox();
  let staying: readonly Agent[];

  test("a serf-ts agent at a new port regains its name within 10 s while the old one is listed as alive", {
    concurrent: false,
  }, async () => {
    const replaced = await startReplaced(sandbox, stayingKind, "ours");
    await waitForMove(replaced.staying, replaced.newcomer, 10_000);
  });

  test("HashiCorp Serf members eventually let a serf-ts agent at a new port take a failed member's name", {
    concurrent: false,
  }, async () => {
    staying = await startWithFailed(sandbox, stayingKind);
    const newcomer = await sandbox.startAgent({ kind: "ours", name: "moving", join: staying });
    await waitForMove(staying, newcomer, 90_000);
  });

  test("a new agent with the name of a live member loses the vote and exits with code 0", {
    concurrent: false,
  }, async () => {
    const newcomer = await sandbox.launchAgent({ kind: "ours", name: "first", join: staying });
    expect(await newcomer.process.exited).toBe(0);
    expect(newcomer.log).toContain("[WARN] serf: minority in name conflict resolution, quiting [0 / ");
    expect(newcomer.log).toContain("[WARN] agent: Serf shutdown detected, quitting");
    for (const agent of staying) {
      const first = (await agent.members()).find(({ name }) => name === "first");
      expect(first).toMatchObject({ status: "alive", port: staying[0]?.place.bindPort });
    }
  });

  test("with disable_name_resolution, a new agent with the name of a live member keeps running", {
    concurrent: false,
  }, async () => {
    const config = join(await sandbox.folder(), "stay.json");
    await writeFile(config, JSON.stringify({ disable_name_resolution: true }));
    const args = [`-config-file=${config}`];
    const newcomer = await sandbox.startAgent({ kind: "ours", name: "first", join: staying, args });
    await sleep(5000);
    expect(newcomer.process.exit).toBeUndefined();
    expect(newcomer.log).toContain("(Resolution enabled: false)");
    await newcomer.kill();
  });
}

/** Starts two agents that stay, and one that will move. */
async function startCluster(sandbox: Sandbox, stayingKind: Kind, movingKind: Kind) {
  // Else ours know in a second, on a slow machine before the newcomer has started, and then its name is free.
  const args = stayingKind === "ours" && movingKind === "debian" ? ["-disable-fast-failure"] : [];
  const first = await sandbox.startAgent({ kind: stayingKind, name: "first", args });
  const second = await sandbox.startAgent({ kind: stayingKind, name: "second", join: [first], args });
  const moving = await sandbox.startAgent({ kind: movingKind, name: "moving", join: [first] });
  await waitForView([first, second], { first: "alive", second: "alive", moving: "alive" });
  return { staying: [first, second], moving };
}

/**
 * The moving agent has just been killed, the others do not know it yet, and a newcomer of its name joins. The newcomer
 * starts before the kill, since a busy machine may take longer to start it than the others to notice.
 */
async function startReplaced(sandbox: Sandbox, stayingKind: Kind, movingKind: Kind) {
  const { staying, moving } = await startCluster(sandbox, stayingKind, movingKind);
  const newcomer = await sandbox.startAgent({ kind: movingKind, name: "moving" });
  await moving.kill();
  expect(await newcomer.command(["join", ...staying.map(({ address }) => address)])).toMatchObject({ code: 0 });
  return { staying, newcomer };
}

/**
 * Returns two agents that list the moving one as failed. This takes a new cluster, because an agent that is killed just
 * after it took over its name can be listed as left: see docs/dev/PROTOCOL.md.
 */
async function startWithFailed(sandbox: Sandbox, stayingKind: Kind): Promise<readonly Agent[]> {
  const { staying, moving } = await startCluster(sandbox, stayingKind, "ours");
  await moving.kill();
  await waitForView(staying, { first: "alive", second: "alive", moving: "failed" });
  return staying;
}

/** Waits until all see the newcomer alive, at its new port. */
function waitForMove(staying: readonly Agent[], newcomer: Agent, deadlineMs: number): Promise<void> {
  const agents = [...staying, newcomer];
  return waitFor(
    async () => {
      for (const agent of agents) {
        const member = (await agent.members()).find(({ name }) => name === newcomer.name);
        expect(member, agent.name).toMatchObject({ status: "alive", port: newcomer.place.bindPort });
      }
    },
    { what: `${newcomer.name} to be alive at its new port`, deadlineMs, witnesses: agents },
  );
}
