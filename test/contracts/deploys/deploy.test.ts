import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import type { RunNotice } from "../../../src/client/index.ts";
import { runReasons } from "../../../src/rpc/runs.ts";
import { gate, start, statuses } from "../runs/run-cluster.ts";
import { quick, startSites } from "./deploy-cluster.ts";

const lastCommand = (stdout: string) => stdout.trim().split("\n").at(-1)!.trim().split(" ").slice(1);

describe.skipIf(process.platform === "win32")("deploys", () => {
  test("a deploy drains and judges only its service, and its version survives a restart", async () => {
    const { client, openGate, order, path, restart, serf, shown, untilFile } = await startSites(gate);
    writeFileSync(path("down-blog-web-2"), "");
    await expect.poll(() => shown("blog")).toBe("up -, down -");
    // The wiki would fail any check after its first.
    const once = { command: `mkdir ${path("checked")}`, interval: "1h", rise: 1 };
    await client.register({ name: "wiki", port: 81, check: once });
    await expect.poll(() => shown("wiki")).toBe("up -");
    const running = client.deploy("shop", "1.2", quick);
    await untilFile("order");
    expect([await shown(), await shown("blog")]).toEqual(["maintenance ?, up -", "up -, down -"]);
    openGate();
    expect(await running).toMatchObject({ ok: true, deploy: { service: "shop", version: "1.2" } });
    expect(order()).toEqual(["web-1 shop 1.2", "web-2 shop 1.2"]);
    expect([await shown("blog"), await shown("wiki")]).toEqual(["up -, down -", "up -"]);
    await restart(0);
    await expect.poll(() => shown()).toBe("up 1.2, up 1.2");
    expect((await serf("-list")).stdout).toMatch(/ ok +shop 1\.2: 2 ok/);
  });

  test("a repeated deploy finishes a canary, and skips only healthy members unless it is forced", async () => {
    const { client, deploy, order, path, shown } = await startSites("rm -f down-shop-$SERF_SELF_NAME");
    await deploy("-node=web-2", "shop", "2");
    expect((await deploy("-dry-run", "shop", "2")).stdout).toMatch(/1 would run: web-1.*\n1 skipped: web-2/);
    const { code, stdout } = await deploy("shop", "2");
    expect([code, order()]).toEqual([0, ["web-2 shop 2", "web-1 shop 2"]]);
    expect(stdout).toContain("1 ok: web-2 (skipped: it has this version. To repeat, add -force)");
    expect((await client.listRuns()).runs.map(({ state }) => state)).toEqual(["ok", "ok"]);
    writeFileSync(path("down-shop-web-2"), "");
    await expect.poll(() => shown()).toBe("up 2, down 2");
    await deploy("shop", "2");
    await deploy("-force", "shop", "2");
    expect(order().slice(2)).toEqual(["web-2 shop 2", "web-1 shop 2", "web-2 shop 2"]);
  });

  test("a deploy skips a member that has its version, although one of its instances is in maintenance", async () => {
    const { client, deploy, order } = await startSites("true", 1);
    await client.register({ name: "shop", id: "spare", port: 81, check: { command: "false" } });
    await client.setMaintenance("shop", true, { id: "spare" });
    expect([(await deploy("shop", "2")).code, (await deploy("shop", "2")).code, order().length]).toEqual([0, 0, 1]);
  });

  test("a deploy skips a member only if all its instances have the version and are healthy", async () => {
    const { client } = await start("true", [{}]);
    const outcomeWith = async (version: string, more = {}) => {
      const blue = { name: "api", id: "blue", port: 81, tags: { version: "2" } };
      await client.register(blue, { ...blue, id: "green", port: 82, tags: { version }, ...more });
      return (await client.deploy("api", "2", { handler: "job", waitHealthy: false, dryRun: true })).results[0]?.reason;
    };
    expect(await outcomeWith("2")).toContain("it has this version");
    expect(await outcomeWith("1")).toBe(runReasons.wouldRun);
    await client.deregister("api", { id: "green" });
    expect(await outcomeWith("2", { check: { command: "false" } })).toBe(runReasons.wouldRun);
  });

  test("a member whose instances have different versions has no former version to go back to", async () => {
    const { client } = await start("true", [{}]);
    await client.register(...["1", "2"].map((version) => ({ name: "api", id: version, port: 81, tags: { version } })));
    const { deploy } = await client.deploy("api", "3", { handler: "job", waitHealthy: false });
    expect(deploy?.former).toEqual({});
    expect((await client.services("api")).map(({ tags }) => tags["version"])).toEqual(["3", "3"]);
  });

  test("a deploy is refused if any instance has no check, or if its service is only a tag", async () => {
    const { client } = await start("true", [{ tags: { "svc.web": "80" } }]);
    const blue = { name: "api", id: "blue", port: 81 };
    await client.register({ ...blue, check: { command: "true" } }, { ...blue, id: "green", port: 82 });
    expect((await client.deploy("api", "2", quick)).results[0]?.reason).toContain("api has no check");
    expect((await client.deploy("web", "2", quick)).results[0]?.reason).toContain("web is only a tag");
  });

  test("the printed command goes back on a healthy member whose script has failed, also after a second try", async () => {
    const { command, deploy, order, shown } = await startSites("[ $v = 1 ]");
    await deploy("shop", "1");
    await deploy("-node=web-1", "shop", "2");
    const { code, stdout } = await deploy("-node=web-1", "shop", "2");
    expect([code, await shown()]).toEqual([1, "up ?, up 1"]);
    expect((await command(...lastCommand(stdout))).code).toBe(0);
    expect([order().at(-1), await shown()]).toEqual(["web-1 shop 1", "up 1, up 1"]);
  });

  test("a member whose deploy has left no instance counts as down, and gets the fix", async () => {
    const { client, command, launch, openGate, path, shown, untilFile } = await startSites(gate, 1);
    const check = { command: "true" };
    await launch(1, { services: [JSON.stringify({ name: "api", port: 80, check })] });
    await client.register({ name: "api", id: "old", port: 81, check });
    await expect.poll(() => shown("api")).toBe("up -, up -");
    const failing = client.deploy("api", "2", { ...quick, healthTimeoutMs: 2_000 });
    await untilFile("order");
    await client.deregister("api", { id: "old" });
    openGate();
    expect((await failing).results[0]?.reason).toContain("api has no instance");
    expect(await shown("api")).toBe("down ?, up -");
    const other = await client.deploy("api", "2", { ...quick, nodes: ["web-2"], healthTimeoutMs: 300 });
    expect(other.results[0]?.reason).toContain("without web-2, api would have 0 available");
    for (const name of ["go", "order"]) rmSync(path(name));
    const fixing = client.deploy("api", "3", quick);
    await untilFile("order");
    await client.register({ name: "api", id: "new", port: 82, check });
    expect(await shown("api")).toBe("maintenance ?, up -");
    openGate();
    expect(statuses(await fixing)).toBe("ok ok");
    await command("deregister", "-id=new", "api");
    await expect.poll(() => shown("api")).toBe("up 3");
  });

  test("a member whose container exits after a deploy stays in its pool, until the operator retires it", async () => {
    const { agents, client, command, restart, shown } = await startSites("true");
    const container = { name: "api", id: "api-1", port: 81, health: "up" } as const;
    for (const { ownTags } of agents)
      ownTags.setPluginInstances("docker", [{ ...container, check: { command: "true" } } as never]);
    await expect.poll(() => shown("api")).toBe("up -, up -");
    await client.deploy("api", "2", { ...quick, nodes: ["web-1"] });
    await restart(0);
    await expect.poll(() => shown("api")).toBe("down 2, up -");
    expect(agents[0]!.serf.localMember.tags["svc.api"]).toBe("81:down");
    expect((await command("doctor")).stdout).toContain("serf deregister");
    expect(statuses(await client.deploy("api", "2", { ...quick, healthTimeoutMs: 500 }))).toBe("failed skipped");
    await client.deregister("api");
    expect(await shown("api")).toBe("up -");
  });

  test("only a deployed service that is removed from the configuration is retired", async () => {
    const { agents, deploy, launch } = await startSites("true", 1);
    await deploy("shop", "2");
    await deploy("blog", "7");
    await agents[0]!.shutdown();
    await launch(0, { services: ["blog:80"] });
    expect(agents[0]!.services()).toMatchObject([{ service: "blog", tags: { version: "7" } }]);
  });

  test("a plain run of the handler makes the version unknown, so that the next deploy skips no member", async () => {
    const { deploy, order, serf, shown } = await startSites("true", 1);
    await deploy("shop", "1");
    await serf("job", "2");
    expect([await shown(), await shown("blog")]).toEqual(["up ?", "up -"]);
    await deploy("shop", "1");
    expect(order()).toHaveLength(3);
  });

  test("each service has the version and the handler of its own last deploy", async () => {
    const eventHandlers = ["run:shop=true", "run:blog=true"];
    const { client } = await start("", [{ eventHandlers, services: ["shop:80", "blog:81"] }]);
    const deploy = (service: string, version: string) =>
      client.deploy(service, version, { handler: service, waitHealthy: false });
    await deploy("shop", "1");
    await deploy("blog", "7");
    expect((await deploy("shop", "1")).results[0]?.reason).toContain("it has this version");
    await client.run("blog", "");
    expect((await client.services()).map(({ service, tags }) => `${service} ${tags["version"]}`)).toEqual([
      "blog ?",
      "shop 1",
    ]);
  });

  test("a version that another handler has set skips no member", async () => {
    const { client } = await start("", [{ eventHandlers: ["run:job=true", "run:other=true"], services: ["shop:80"] }]);
    const reasons = [];
    for (const handler of ["other", "job", "job"])
      reasons.push((await client.deploy("shop", "2", { handler, waitHealthy: false })).results[0]?.reason);
    expect(reasons).toEqual(["", "", expect.stringContaining("it has this version")]);
  });

  test.each([
    ["does not start while its version is known", "1", ["1"], "up 1"],
    ["can still go back after a failed deploy", "bad", ["bad", "2", "3"], "up ?"],
  ])("if versions cannot be saved, the handler of deploys %s", async (_, first, ran, state) => {
    const { deploy, order, path, serf, shown } = await startSites("[ $v != bad ]", 1);
    await deploy("shop", first);
    rmSync(path("d1/instances"));
    mkdirSync(path("d1/instances/obstacle"), { recursive: true });
    await serf("job", "2");
    expect(await deploy("shop", "3")).toMatchObject({ code: 1, stdout: expect.stringContaining("Failed to write") });
    expect(order().map((line) => line.split(" ").at(-1))).toEqual(ran);
    await expect.poll(() => shown()).toBe(state);
  });

  test("the command that goes back does not spread a canary", async () => {
    const { command, deploy, shown } = await startSites("[ $v != 3 ]");
    await deploy("shop", "1");
    await deploy("-node=web-1", "shop", "2");
    await command(...lastCommand((await deploy("shop", "3")).stdout));
    expect(await shown()).toBe("up 2, up 1");
  });

  test("the command that goes back after a second try includes the members of the first", async () => {
    const { command, deploy, shown } = await startSites("[ $v$SERF_SELF_NAME != 2web-2 ]");
    for (const version of ["1", "2"]) await deploy("shop", version);
    await command(...lastCommand((await deploy("shop", "2")).stdout));
    expect(await shown()).toBe("up 1, up 1");
  });

  test("a member that goes down after its script loses its version, and stops the deploy", async () => {
    const { client, path, shown } = await startSites("true");
    const onProgress = ({ kind }: { kind: string }) => kind === "result" && writeFileSync(path("down-shop-web-1"), "");
    expect(statuses(await client.deploy("shop", "2", { ...quick, pauseMs: 60_000, onProgress }))).toBe(
      "failed skipped",
    );
    await expect.poll(() => shown()).toBe("down ?, up -");
  });

  test("a deploy goes on after a restart of its target's agent, which keeps only that service drained", async () => {
    const { client, openGate, restart, shown, untilFile } = await startSites(gate);
    const running = client.deploy("shop", "2", { ...quick, nodes: ["web-2"] });
    await untilFile("order");
    await restart(1);
    await expect.poll(() => Promise.all([shown(), shown("blog")])).toEqual(["up -, maintenance ?", "up -, up -"]);
    openGate();
    expect([(await running).ok, await shown()]).toEqual([true, "up -, up 2"]);
  });

  test("a handler with room for two runs deploys two services at once, but never one service twice", async () => {
    const { client, openGate, order, untilFile } = await startSites(`[ $v = 3 ] || ${gate}`, 2, { concurrency: 2 });
    const first = client.deploy("shop", "2", { ...quick, batch: "100%" });
    await untilFile("order");
    expect(statuses(await client.deploy("shop", "3", quick))).toBe("refused refused");
    expect(statuses(await client.deploy("blog", "3", quick))).toBe("ok ok");
    expect(order()).not.toContain("web-2 shop 2");
    openGate();
    expect((await first).ok).toBe(true);
  });

  test("a deploy overrides a declared version, until the operator declares another", async () => {
    const { client, shown } = await startSites("true", 1);
    const register = (version: string) => client.register({ name: "api", port: 81, tags: { version } });
    await register("1");
    await client.register({ name: "other", port: 82, tags: { version: "3" } });
    expect((await client.deploy("api", "2", quick)).results[0]?.reason).toContain("api has no check");
    const notices: RunNotice[] = [];
    const report = await client.deploy("api", "2", {
      handler: "job",
      waitHealthy: false,
      onNotice: (it) => notices.push(it),
    });
    expect([report.deploy?.former, await shown("api")]).toEqual([{ "web-1": "1" }, "unchecked 2"]);
    expect(notices).not.toContainEqual(expect.objectContaining({ phase: "draining" }));
    await register("3");
    expect(await shown("api")).toBe("unchecked 3");
  });

  test("deploys and runs name a member of the service that has left", async () => {
    const { agents, deploy, serf } = await startSites("true", 3);
    await agents[2]!.leaveCluster();
    await expect.poll(() => agents[0]!.serf.member("web-3")?.status).toBe("left");
    for (const { code, stdout } of [await deploy("shop", "2"), await serf("-service=shop", "job")])
      expect([code, stdout]).toEqual([0, expect.stringContaining("have left: web-3")]);
  });

  test("the command that repeats a run reaches a member that has lost its tag and its service", async () => {
    const tags = { version: "1", "svc.web": "80" };
    const { agents, openGate, serf, untilFile } = await start(`touch began; ${gate}; false`, [{ tags }, { tags }]);
    const running = serf("-tag=version=1", "-service=web", "-batch=1", "job");
    await untilFile("began");
    await agents[0]!.ownTags.update({}, Object.keys(tags));
    openGate();
    expect((await serf(...lastCommand((await running).stdout).slice(1))).stdout).toContain("1 failed: web-1");
  });

  test("a deploy refuses a version that is not one word, and an unknown option", async () => {
    const { client } = await start("true", [{}]);
    for (const version of ["", "1 2", "../1", "-f", "1\n", "$(id)", "1".repeat(129)])
      await expect(client.deploy("shop", version)).rejects.toThrow("is not a version");
    await expect(client.deploy("shop", "1", { node: "web-1" } as never)).rejects.toThrow('unknown option "node"');
  });

  test("a deploy without a drain warns of -drain-timeout, and names the flags that -min-available needs", async () => {
    const { deploy } = await startSites("true", 1);
    const warning = "-drain-timeout has no effect";
    const warned = { code: 0, stderr: expect.stringContaining(warning) };
    expect(await deploy("-drain=0", "-drain-timeout=30s", "shop", "1")).toMatchObject(warned);
    expect((await deploy("-drain-timeout=30s", "shop", "2")).stderr).not.toContain(warning);
    const refused = { code: 1, stdout: expect.stringMatching(/^-min-available needs -wait-healthy, or a -drain/) };
    expect(await deploy("-min-available=0", "-drain=0", "-wait-healthy=false", "shop", "3")).toMatchObject(refused);
    for (const flag of ["-drain=0", "-wait-healthy=false"])
      expect(await deploy("-min-available=0", "-force", flag, "shop", "3")).toMatchObject({ code: 0 });
  });

  test("serf register accepts the ID of a placeholder with a warning", async () => {
    const { command } = await startSites("true", 1);
    const warned = { code: 0, stderr: expect.stringContaining('The ID "crashed" marks a lost instance') };
    expect(await command("register", "-id=crashed", "wiki:81")).toMatchObject(warned);
    expect(await command("register", "-id=blue", "wiki:82")).toMatchObject({ code: 0, stderr: "" });
  });

  test("a rolling run renews its holds without new connections", async () => {
    const { agents, client, openGate, untilFile } = await start(`touch began; ${gate}`, [{}, {}]);
    const running = client.run("job", "", { batch: 1 });
    await untilFile("began");
    const [opened, calls] = [vi.spyOn(agents[0]!.serf.memberlist.channels, "open"), vi.spyOn(agents[0]!.runs, "call")];
    await expect.poll(() => calls.mock.calls.length).toBeGreaterThanOrEqual(4);
    expect(opened).not.toHaveBeenCalled();
    openGate();
    expect((await running).ok).toBe(true);
  });
});
