/** Warnings of signed handlers that refuse every run, beside what the real ssh-keygen makes of a real signature. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { loadConfig } from "../../../src/agent/config/config.ts";
import { validateConfig } from "../../../src/agent/config/validation.ts";
import { createAgent } from "../../../src/agent/create-agent.ts";
import { verifySignature } from "../../../src/agent/runs/signers.ts";
import { signatureNamespace } from "../../../src/rpc/signed-requests.ts";
import { expectFinding, runDoctor } from "../../support/agents/doctor.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";

describe.skipIf(requirePeer("ssh-keygen") === undefined)("signed handlers", () => {
  const sandbox = useSandbox();
  const onLoopback = { bind: "127.0.0.1:0", rpcAddress: "127.0.0.1:0" };
  let folder: string;
  const keygen = (...args: string[]) =>
    execFileSync("ssh-keygen", ["-q", ...args], { cwd: folder, encoding: "utf8", stdio: "pipe" });
  const handler = (more = {}) =>
    JSON.stringify({ events: "run:deploy", script: "true", signers: `${folder}/signers`, ...more });

  beforeEach(async () => {
    folder = await sandbox.folder();
    keygen("-t", "ed25519", "-N", "", "-f", "KEY");
    keygen("-t", "ecdsa", "-N", "", "-f", "OTHER");
    keygen("-s", "OTHER", "-I", "ann", "-n", "ann", "KEY.pub");
  });

  function save(text: string, encoding: BufferEncoding = "utf8"): void {
    const keyOf = (name: string) => readFileSync(`${folder}/${name}.pub`, "utf8").trim();
    const filled = text.replace(/\b(KEY|OTHER|CUT)\b/g, (name) =>
      name === "CUT" ? keyOf("KEY").slice(0, 60) : keyOf(name),
    );
    writeFileSync(`${folder}/signers`, filled, encoding);
  }

  async function warnings(eventHandlers = [handler()]): Promise<string> {
    const { config } = loadConfig({ ...onLoopback, eventHandlers }, "host");
    return (await validateConfig(config)).warnings.join("\n");
  }

  async function acceptsOrder(): Promise<boolean> {
    const sign = (key: string) =>
      execFileSync("ssh-keygen", ["-q", "-Y", "sign", "-f", key, "-n", signatureNamespace], {
        cwd: folder,
        input: "order",
        encoding: "utf8",
      });
    const results = ["KEY", "KEY-cert.pub"].map((key) => verifySignature(`${folder}/signers`, "order", sign(key)));
    return (await Promise.all(results)).some((result) => "signer" in result);
  }

  test.each<[string, BufferEncoding?]>([
    ["ann KEY"],
    ["\ufeff# ops\r\n\r\n  ann\tKEY\r\n"],
    ["\ufeffann KEY\r\n", "utf16le"],
    ["# ops\rann KEY\r"],
    ['"Ann Lee" KEY'],
    ['*@example.com,bob namespaces="git,serf-*" KEY'],
    ["ann cert-authority OTHER"],
    ['ann namespaces="serf-run",cert-authority OTHER'],
    ['ann CERT-AUTHORITY,namespaces="serf-run" OTHER'],
    ['bob namespaces="git" OTHER\ncarl CUT\nann KEY'],
    ["# ann KEY\nKEY\nann KEY"],
  ])("the signers %j accept an order, and get no warning", async (text, encoding = "utf8") => {
    save(text, encoding);
    expect([await acceptsOrder(), await warnings()]).toEqual([true, ""]);
  });

  test.each<[string, string, BufferEncoding?]>([
    ["", "no line has a name and a key that is valid now"],
    ["# ann KEY", "no line has"],
    ["KEY", "lacks the signer's name"],
    ["ann PUBLIC_KEY", "line 1: "],
    ["\nann CUT", "line 2: invalid key"],
    ["Ann Lee KEY", "line 1: bad options"],
    ["ann\u00a0KEY", "line 1: "],
    ['ann namespaces="git" KEY', 'namespace "serf-run"'],
    ['ann valid-before="20200101" KEY', "expired"],
    ['ann valid-after="20990101" KEY', "not yet valid"],
    ["zoë KEY", "Save the file as UTF-8", "latin1"],
  ])("the signers %j refuse an order, and the warning says %j", async (text, reason, encoding = "utf8") => {
    save(text, encoding);
    expect([await acceptsOrder(), await warnings()]).toEqual([false, expect.stringContaining(reason)]);
  });

  test.each(["ann PUBLIC_KEY\nann KEY", "ann CUT\nann KEY", 'bob namespaces="git" KEY\nann KEY', "!ann KEY"])(
    "the warning follows the installed ssh-keygen for the signers %j",
    async (text) => {
      save(text);
      expect((await warnings()) === "").toBe(await acceptsOrder());
    },
  );

  test("serf validate warns of a directory, a second handler and a missing ssh-keygen", async () => {
    save("ann KEY");
    expect(await warnings([handler({ signers: folder })])).toContain("it is a directory");
    expect(await warnings([handler(), "run:deploy=true"])).toContain("several handlers run:deploy apply. Keep one");
    vi.stubEnv("PATH", folder);
    expect(await warnings().finally(vi.unstubAllEnvs)).toMatch(/ssh-keygen is missing. Install OpenSSH's client$/);
  });

  test("a handler whose tags select other nodes gets no warning", async () => {
    save("ann KEY");
    expect(await warnings([handler(), handler({ tags: { role: "db" }, signers: `${folder}/none` })])).toBe("");
  });

  test("serf doctor reports a signed handler until its signers are corrected", async () => {
    const agent = await createAgent({ ...onLoopback, nodeName: "a", eventHandlers: [handler()] });
    sandbox.onClose(() => agent.shutdown());
    await expectFinding(agent.rpcAddress, "handler-refuses", ["a"], "no such file");
    save("ann KEY");
    expect((await runDoctor(agent.rpcAddress)).ids).not.toContain("handler-refuses");
  });
});
