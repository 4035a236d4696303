/** `serf dashboard` beside real agents, of serf-ts and of HashiCorp Serf. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Kind, serfCommand } from "../../support/agents/serf-command.ts";
import { anonymous, ask, askJson, EventStream, testToken } from "../../support/fakes/dashboard.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();

/** Starts the command and returns its first line. */
async function startDashboard(args: readonly string[]): Promise<string> {
  const command = sandbox.startCommand("ours", ["dashboard", "-http-addr=127.0.0.1:0", ...args]);
  await waitFor(() => command.stdout.includes("\n"), { what: "the address", witnesses: [command] });
  return command.stdout.split("\n")[0]!;
}

describe.each<Kind>(["ours", "debian"])("with an agent of kind %s", (kind) => {
  test.skipIf(kind === "debian" && requirePeer("serf") === undefined)(
    "serf dashboard lists members, sends events and queries, and survives a restart of the agent",
    async () => {
      const watched = await sandbox.startAgent({ kind, name: "watched", args: ["-tag=role=web"] });
      const other = await sandbox.startAgent({
        kind: "ours",
        name: "other",
        join: [watched],
        args: ["-event-handler=query:load=printf 0.5"],
      });
      const url = await startDashboard([`-rpc-addr=${watched.rpcAddress}`, `-token=${testToken}`]);
      expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
      const status = async (name: string) => {
        const { members } = await askJson(`${url}/v1/members?name=${name}`);
        return members[0]?.status;
      };
      await waitFor(async () => (await status("other")) === "alive", { what: "both members", witnesses: [watched] });
      expect(await ask(`${url}/readyz`)).toMatchObject({ status: 200 });
      expect((await askJson(`${url}/v1/members/watched`)).member.tags).toEqual({ role: "web" });
      expect((await askJson(`${url}/v1/agent`)).name).toBe("watched");

      const events = await EventStream.open(`${url}/v1/events`);
      expect((await ask(`${url}/v1/events/deploy`, { method: "POST", body: "v1" })).status).toBe(204);
      expect((await events.next()).data).toMatchObject({ kind: "user", name: "deploy", payload: "v1" });
      await waitFor(() => other.log.includes("user-event: deploy"), { what: "the event", witnesses: [other] });
      const { responses } = await askJson(`${url}/v1/queries/load?node=other`, { method: "POST" });
      expect(responses).toEqual([{ from: "other", payload: "0.5" }]);
      expect(await askJson(`${url}/v1/plugins`)).toEqual({ plugins: [] });
      const metrics = (await ask(`${url}/metrics`)).text;
      expect(metrics.includes("\nserf_agent_memberlist_udp_sent_bytes_total ")).toBe(kind === "ours");
      const logs = await EventStream.open(`${url}/v1/logs?level=debug`);
      expect((await logs.next()).data.line).toMatch(/\[(DEBUG|INFO)\]/);

      await other.process.kill();
      const seen: string[] = [];
      while (seen.at(-1) !== "member-failed") seen.push((await events.next()).data.kind);
      expect(await status("other")).toBe("failed");

      await watched.process.kill();
      await waitFor(async () => !(await askJson(`${url}/v1/agent`)).connected, { what: "the loss of the agent" });
      await sandbox.startAgent({ kind, name: "watched", place: watched.place, args: ["-tag=role=db"] });
      await waitFor(async () => (await askJson(`${url}/v1/members?tag=role=db`)).members.length === 1, {
        what: "the agent that was started again",
      });
    },
  );
});

test.skipIf(!requirePeer("openssl"))("serf dashboard serves over TLS, and requires its token", async () => {
  const agent = await sandbox.startAgent({ kind: "ours", name: "secret" });
  const folder = await sandbox.folder();
  const [key, cert] = [join(folder, "key.pem"), join(folder, "cert.pem")];
  const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"];
  const kind = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
  execFileSync("openssl", ["req", ...kind, ...subject, "-keyout", key, "-out", cert], { stdio: "ignore" });
  const url = await startDashboard([
    `-rpc-addr=${agent.rpcAddress}`,
    "-token=t",
    `-tls-cert=${cert}`,
    `-tls-key=${key}`,
  ]);
  const statusWith = (headers: Record<string, string>) =>
    new Promise((resolve, reject) => {
      const ca = readFileSync(cert);
      get(`${url}/v1/members`, { ca, headers, agent: false }, (response) => {
        resolve(response.resume().statusCode);
      }).on("error", reject);
    });
  expect(await statusWith({})).toBe(401);
  expect(await statusWith({ Authorization: "Bearer t" })).toBe(200);
});

test("serf dashboard explains what to do when it cannot start", async () => {
  const agent = await sandbox.startAgent({ kind: "ours", name: "lonely" });
  const run = (...args: string[]) => serfCommand("ours", ["dashboard", `-rpc-addr=${agent.rpcAddress}`, ...args]);
  expect(await run("-tls-cert=/nowhere")).toMatchObject({
    code: 1,
    stdout: "Error starting the dashboard: Set both -tls-cert and -tls-key, or neither.\n",
  });
  const taken = agent.rpcAddress;
  expect(await run(`-http-addr=${taken}`)).toMatchObject({
    code: 1,
    stdout: `Error starting the dashboard: Cannot listen on ${taken}. Another process uses the port. Choose another one.\n`,
  });
});

test("serf dashboard keeps its own token out of its output and of the browser's arguments, and exits on Ctrl-C", async () => {
  const agent = await sandbox.startAgent({ kind: "ours", name: "guarded" });
  const folder = await sandbox.folder();
  writeFileSync(join(folder, "xdg-open"), '#!/bin/sh\ncp "$1" "$0.page"; echo "$*" >"$0.words"', { mode: 0o755 });
  const env = { XDG_STATE_HOME: folder, PATH: `${folder}:${process.env["PATH"]}` };
  const args = ["dashboard", `-http-addr=127.0.0.1:${await sandbox.port()}`, `-rpc-addr=${agent.rpcAddress}`];
  const command = sandbox.startCommand("ours", [...args, "-open"], env);
  const opened = () => readFileSync(join(folder, "xdg-open.words"), "utf8").trim();
  await waitFor(opened, { what: "the browser", witnesses: [command] });
  const url = command.stdout.trim();
  const link = (await serfCommand("ours", [...args, "-login"], env)).stdout.trim();
  const token = readFileSync(join(folder, "serf-ts/dashboard/token"), "utf8").trim();
  expect(link).toBe(`${url}/login#token=${token}`);
  expect(readFileSync(join(folder, "xdg-open.page"), "utf8")).toContain(link);
  expect(statSync(dirname(opened())).mode & 0o777).toBe(0o700);
  // With another home, only the command that the refusal names finds the token, and none makes a new one.
  const otherHome = { XDG_STATE_HOME: await sandbox.folder() };
  const { detail } = await askJson(`${url}/v1/keys`, { headers: anonymous }, 401);
  const named = /"sudo serf (.*?)"/.exec(detail)![1]!.split(" ");
  expect((await serfCommand("ours", named, otherHome)).stdout.trim()).toBe(link);
  expect(await serfCommand("ours", [...args, "-login"], otherHome)).toMatchObject({ code: 1 });
  await EventStream.open(`${url}/v1/events`, { Authorization: `Bearer ${token}` });
  command.signal("SIGINT");
  expect(await command.exited).toBe(0);
  expect(command.output + opened()).not.toContain(token);
  expect(existsSync(opened())).toBe(false);
});
