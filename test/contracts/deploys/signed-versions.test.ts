/** Which handlers can change the version of a service, with the real ssh-keygen. */

import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { start, statuses } from "../runs/run-cluster.ts";

const hasOpenSsh = process.platform !== "win32" && spawnSync("ssh-keygen", ["-Y", "sign"]).error === undefined;
const sandbox = useSandbox();

test.skipIf(!hasOpenSsh)("only a signed deploy changes a version that a signed deploy has set", async () => {
  const folder = await sandbox.folder();
  const [sign, signers] = [`${folder}/key`, `${folder}/signers`];
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", sign]);
  writeFileSync(signers, `ann ${readFileSync(`${sign}.pub`, "utf8")}`);
  const signed = (name: string) => JSON.stringify({ events: `run:${name}`, script: "true", signers });
  const eventHandlers = [signed("deploy"), signed("hotfix"), "run:status=true", "run:broken=false"];
  const { client, launch, agents } = await start("", [
    { dataDir: "d", eventHandlers, services: ["shop:80", "blog:81"] },
  ]);
  const deploy = (service: string, version: string, options: object) =>
    client.deploy(service, version, { waitHealthy: false, ...options });
  const versions = () => agents[0]!.services().map(({ service, tags }) => `${service} ${tags["version"]}`);

  await deploy("shop", "1.2", { sign });
  expect((await deploy("shop", "0.1", { handler: "status" })).results).toMatchObject([
    { status: "ok", reason: "its version stays, because only a signed deploy can change that" },
  ]);
  expect(statuses(await deploy("shop", "0.2", { handler: "broken" }))).toBe("failed");
  await deploy("blog", "7", { handler: "status" });
  expect(versions()).toEqual(["blog 7", "shop 1.2"]);
  expect((await deploy("shop", "1.3", { sign, handler: "hotfix" })).deploy?.former).toEqual({ "web-1": "1.2" });

  const { bound, rpcAddress } = agents[0]!;
  const restart = async (handlers: string[]) => {
    await agents[0]!.shutdown();
    await launch(0, { bind: `127.0.0.1:${bound.port}`, rpcAddress, eventHandlers: handlers });
    await deploy("shop", "0.3", { handler: "status" });
    return versions();
  };
  expect(await restart(eventHandlers)).toEqual(["blog 7", "shop 1.3"]);
  expect(await restart(["run:status=true"])).toEqual(["blog 7", "shop 0.3"]);
});

test.skipIf(!hasOpenSsh)("a member that has left fails a signed deploy, because nothing holds it later", async () => {
  const folder = await sandbox.folder();
  const [sign, signers] = [`${folder}/key`, `${folder}/signers`];
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", sign]);
  writeFileSync(signers, `ann ${readFileSync(`${sign}.pub`, "utf8")}`);
  const handler = JSON.stringify({ events: "run:deploy", script: "true", signers });
  const members = ["a", "b"].map((dataDir) => ({ dataDir, eventHandlers: [handler], services: ["shop:80"] }));
  const { agents, client, restart } = await start("", members);
  const deploy = (version: string) => client.deploy("shop", version, { sign, waitHealthy: false, drainMs: 0 });
  expect((await deploy("1")).ok).toBe(true);
  await agents[1]!.leave();
  await restart(1, async () => {
    expect(await deploy("2")).toMatchObject({ ok: false, problem: expect.stringMatching(/missed web-2.*is signed/) });
  });
  const shown = async () => (await client.services("shop")).map(({ behind, tags }) => [tags["version"], behind]);
  await expect.poll(shown).toEqual([
    ["2", undefined],
    ["1", undefined],
  ]);
});

test.skipIf(!hasOpenSsh)("the signature of a deploy covers the health timeout of its site", async () => {
  const folder = await sandbox.folder();
  const [sign, signers] = [`${folder}/key`, `${folder}/signers`];
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", sign]);
  writeFileSync(signers, `ann ${readFileSync(`${sign}.pub`, "utf8")}`);
  const services = [JSON.stringify({ name: "shop", port: 80, check: { command: "false" } })];
  const sites = { shop: { folder, startFirst: false, healthTimeoutMs: 1_000 } };
  const { client } = await start("true", [{ services, sites }], { signers });
  const { results } = await client.deploy("shop", "1", { handler: "job", sign });
  expect(results).toMatchObject([{ code: "unhealthy", reason: expect.stringContaining("after 1s") }]);
});
