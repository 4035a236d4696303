import { describe, expect, test } from "vitest";
import { type Agent, waitForView } from "../../support/agents/agent.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const forceLeave = (agent: Agent, ...words: string[]) =>
  commandHere(["force-leave", `-rpc-addr=${agent.rpcAddress}`, ...words]);

describe.concurrent.each(["ours", "debian"] as const)("force-leave of a member that runs %s", (kind) => {
  const start = async () => {
    const asked = await sandbox.startAgent({ kind: "ours", name: "lb", profile: "lan" });
    const member = await sandbox.startAgent({ kind, name: "web", profile: "lan", join: [asked] });
    await waitForView([asked], { lb: "alive", web: "alive" });
    return { asked, member };
  };
  const testIfInstalled = test.skipIf(kind === "debian" && requirePeer("serf") === undefined);

  testIfInstalled("a live member is never listed as leaving, and the command says that it stays", async () => {
    const { asked } = await start();
    for (const name of ["web", "lb"]) {
      const { code, stdout, stderr } = await forceLeave(asked, "-prune", name);
      expect({ code, stdout }).toEqual({ code: 0, stdout: "" });
      expect(stderr).toContain(`"${name}" is alive, so it stays a member`);
      expect(asked.log).toContain(`${name} is alive, so it is not forced to leave`);
    }
    expect(await asked.statusOf("web")).toBe("alive");
  });

  testIfInstalled("a member that has just died, and is still listed as alive, leaves", async () => {
    const { asked, member } = await start();
    await member.kill();
    expect(await forceLeave(asked, "web")).toMatchObject({ code: 0, stderr: "" });
    await waitForView([asked], { lb: "alive", web: "left" });
    expect(asked.log).not.toContain("EventMemberFailed");
  });
});
