/** The images that a restart and a rollback start or refuse, against a fake engine. */

import { utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { ended, migrated, needs, shop, useProjects, versioned } from "../../test/support/fakes/compose-project.ts";

const { root, startProject } = useProjects();

describe("a restart", () => {
  const status = { isForced: true, isRestart: true };
  const parts = { shop: migrated, migrate: versioned, worker: versioned, db: { image: "postgres" } };

  test.each([true, false])("replaces all but the database, and fetches nothing (in place: %s)", async (inPlace) => {
    const { deploy, engine } = startProject(parts, { "migrate 1": ended(0) });
    const before = [...engine.containers];
    expect(await deploy("1", { status, inPlace })).toBe("ok");
    expect(engine.containers.filter((one) => before.includes(one)).map(({ Name }) => Name)).toEqual(["shop-db-1"]);
    expect(engine.steps.filter((step) => /pull|build/.test(step))).toEqual([]);
  });

  test("starts a stopped database in its own container", async () => {
    const { deploy, engine } = startProject({ shop: { ...shop, ...needs("db") }, db: parts.db });
    const { Id, State } = engine.find("shop-db-1");
    Object.assign(State, ended(0));
    expect(await deploy("1", { status })).toBe("ok");
    expect(engine.find("shop-db-1")).toMatchObject({ Id, State: { Status: "running" } });
  });

  test("names the deploy that fetches a new dependency", async () => {
    const { deploy, engine } = startProject({ shop });
    engine.parts = { shop: { ...shop, ...needs("cache") }, cache: { image: "redis" } };
    expect(await deploy("1", { status })).toMatch(/lacks redis.*serf deploy -force shop 1/);
  });

  test("changes nothing if the tag names another image, or none", async () => {
    const { deploy, engine } = startProject({ shop });
    engine.images.set("example/shop:1", { Id: "sha256:other" });
    expect(await deploy("1", { status })).toContain("has changed since shop-shop-1 started");
    Object.assign(engine.find("shop-shop-1").State, ended(0));
    expect(await deploy("1", { status })).toContain("has changed since shop-shop-1 started");
    engine.images.delete("example/shop:1");
    expect([await deploy("1", { status }), engine.steps]).toEqual([
      expect.stringContaining("lacks example/shop:1"),
      [],
    ]);
  });

  test.each([
    ["a running application", { shop }, {}],
    ["a stopped application", { shop }, ended(143)],
    ["a removed application", { shop }, undefined],
    ["a stopped backend", { shop: { ...shop, image: "nginx", ...needs("php") }, php: versioned }, ended(143)],
    ["the backend of a proxy", { shop: { ...shop, image: "nginx", ...needs("php") }, php: versioned }, {}],
  ])("changes nothing if the operator has taken %s back by hand", async (_, parts, state) => {
    const { deploy, engine, folder } = startProject(parts);
    expect(await deploy("2", { inPlace: true })).toBe("ok");
    engine.start("1", folder);
    writeFileSync(join(folder, ".env"), "VERSION=1\n");
    for (const { State } of engine.containers) Object.assign(State, state);
    if (state === undefined) engine.containers = [];
    expect(await deploy("2", { status, inPlace: true })).toContain("1, but a restart would start example/shop:2");
    expect(engine.steps).toEqual([]);
  });

  test("goes on if the running image has only another name", async () => {
    const { deploy, engine } = startProject({ shop });
    engine.images.set("example/shop:2", engine.images.get("example/shop:1")!);
    expect(await deploy("2", { status })).toBe("ok");
  });

  test("only warns if the operator has edited an image whose name lacks the version", async () => {
    const { deploy, engine, said } = startProject({ shop: { ...shop, image: "node:20" } });
    engine.parts = { shop: { ...shop, image: "node:22" } };
    engine.images.set("node:22", { Id: "sha256:other" });
    expect(await deploy("1", { status })).toBe("ok");
    expect(said).toContain("Warning: shop-shop-1 runs node:20, and the restart gives it node:22.");
  });

  test("only warns of a worker that the operator has given another version", async () => {
    const { deploy, engine, said } = startProject({ shop: { ...shop, ...needs("worker") }, worker: versioned });
    Object.assign(engine.find("shop-worker-1"), { Image: "sha256:other" }).Config.Image = "example/shop:1.3";
    expect(await deploy("1", { status })).toBe("ok");
    expect(said).toEqual(["Warning: shop-worker-1 runs example/shop:1.3, and the restart gives it example/shop:1."]);
  });
});

describe.concurrent("a rollback", () => {
  const status = { isRollback: true };
  const refusal = /^the image for 1 is the one that runs now.*"serf deploy shop 1"$/;
  const build = { context: "https://git.example/shop.git#VERSION" };
  const builtWithName = { ...shop, build, pull_policy: "never" };
  const builtWithoutName = { labels: shop.labels, build: { context: "https://git.example/shop.git" } };
  const mountOf = (source: string) => ({ volumes: [{ type: "bind", source, target: "/app" }] });
  const mounted = mountOf(tmpdir());

  /** Deploys the bad version 2. Pulls and builds keep giving its code, until a test changes `engine.code`. */
  async function startWithBadVersion(parts: object, { isPruned = false } = {}) {
    const started = startProject(parts);
    const { deploy, engine, said } = started;
    engine.code = "bad";
    expect(await deploy("2")).toBe("ok");
    if (isPruned) engine.images.delete("example/shop:1");
    engine.steps.length = said.length = 0;
    return started;
  }

  test("keeps the machine's image, although its tag has moved in the registry", async () => {
    const { deploy, engine } = await startWithBadVersion({ shop });
    const good = engine.images.get("example/shop:1")!.Id;
    expect(await deploy("1", { status })).toBe("ok");
    expect(engine.containers.map(({ Image }) => Image)).toEqual([good]);
  });

  test.each([
    ["pulls if a build on this machine has taken the previous version's tag", [], true],
    ["keeps a pulled image, although the Compose service can also be built", ["example/shop@sha256:pulled"], false],
  ])("%s", async (_, RepoDigests, isPulled) => {
    const { deploy, engine } = await startWithBadVersion({ shop: { ...shop, build } });
    Object.assign(engine.images.get("example/shop:1")!, { RepoDigests });
    Object.assign(engine.images.get("example/shop:2")!, { RepoDigests: ["example/shop@sha256:bad"] });
    engine.code = "good";
    expect(await deploy("1", { status })).toBe("ok");
    expect(engine.steps.some((step) => step.includes("pull"))).toBe(isPulled);
  });

  test("keeps a pulled image, although the running image was built on this machine", async () => {
    const { deploy, engine } = await startWithBadVersion({ shop: { ...shop, build } });
    Object.assign(engine.images.get("example/shop:1")!, { RepoDigests: ["example/shop@sha256:pulled"] });
    Object.assign(engine.images.get("example/shop:2")!, { RepoDigests: [] });
    expect(await deploy("1", { status })).toBe("ok");
    expect(engine.steps.filter((step) => step.includes("pull"))).toEqual([]);
  });

  test.each([
    ["a build of the removed image", { shop: builtWithName }, true],
    ["a build of an image whose name lacks the version", { shop: builtWithoutName }, false],
    ["a build that pull_policy demands", { shop: { ...builtWithName, pull_policy: "build" } }, false],
    ["a build beside a mounted folder", { shop: { ...builtWithName, ...mounted } }, true],
    ["a build beside a mounted device", { shop: { ...builtWithoutName, ...mountOf("/dev/null") } }, false],
    ["a build that displays its version", { shop: { ...builtWithoutName, environment: { SHOWN: "VERSION" } } }, false],
    ["a pull of the removed image", { shop }, true],
    ["a pull that pull_policy demands", { shop: { ...shop, pull_policy: "always" } }, false],
  ])("fails each time that %s gives the bad code, and works with the good code", async (_, parts, isPruned) => {
    const { deploy, engine, saved } = await startWithBadVersion(parts, { isPruned });
    const before = engine.containers.map(({ Id }) => Id);
    expect(await deploy("1", { status })).toMatch(refusal);
    expect(await deploy("1", { status })).toMatch(refusal);
    expect([engine.containers.map(({ Id }) => Id), saved()]).toEqual([before, "VERSION=2"]);
    engine.code = "good";
    expect([await deploy("1", { status }), saved()]).toEqual(["ok", "VERSION=1"]);
  });

  test("fails with the bad code, even if .env has the previous version", async () => {
    const { deploy, folder } = await startWithBadVersion({ shop: builtWithName }, { isPruned: true });
    writeFileSync(join(folder, ".env"), "VERSION=1\n");
    expect(await deploy("1", { status })).toMatch(refusal);
  });

  test("fails with the bad code, even if a worker has another version", async () => {
    const parts = { shop: builtWithName, worker: versioned };
    const { deploy, engine } = await startWithBadVersion(parts, { isPruned: true });
    engine.images.set("example/shop:3", { Id: "sha256:other" });
    engine.find("shop-worker-1").Image = "sha256:other";
    expect(await deploy("1", { status })).toMatch(refusal);
  });

  test.each([builtWithName, builtWithoutName])("says that it builds", async (part) => {
    const { deploy, engine, said } = await startWithBadVersion({ shop: part }, { isPruned: true });
    engine.code = "good";
    await deploy("1", { status });
    expect(said).toContainEqual(expect.stringMatching(/^Building \S+ from the project's present files/));
  });

  test("goes on if the machine has the same image for both versions", async () => {
    const { deploy, engine } = await startWithBadVersion({ shop: { ...shop, pull_policy: "always" } });
    engine.images.set("example/shop:1", engine.images.get("example/shop:2")!);
    expect(await deploy("1", { status })).toBe("ok");
  });

  test.each([
    ["the version selects the code by a command", { shop: { ...builtWithoutName, command: ["npx", "shop@VERSION"] } }],
    [
      "a pulled image gets the version in a variable",
      { shop: { ...shop, image: "node", environment: { V: "VERSION" } } },
    ],
    [
      "the version selects a path in a variable",
      { shop: { ...builtWithoutName, environment: { APP_DIR: "/releases/VERSION" } } },
    ],
    ["the code can be in a mounted folder", { shop: { ...builtWithoutName, ...mounted } }],
    ["a pulled image lacks the version", { shop: { ...shop, image: "example/shop" } }],
    [
      "the version selects a folder",
      { shop: { ...builtWithName, pull_policy: "build", ...mountOf("/releases/VERSION") } },
    ],
    ["another image changes", { shop: builtWithoutName, worker: versioned }],
  ])("only warns of the same image if %s", async (_, parts) => {
    const { deploy, said } = await startWithBadVersion(parts);
    expect(await deploy("1", { status })).toBe("ok");
    expect(said).toContainEqual(expect.stringMatching(/^Warning: \S+ is the image that runs now\. Check/));
  });

  test.each([
    ["fails if its variables are the same", "bad", refusal],
    ["goes on if it restores a variable", "good", /^ok$/],
  ])("%s", async (_, restored, outcome) => {
    const withSetting = (SETTING: string) => ({ shop: { ...builtWithoutName, environment: { SETTING } } });
    const { deploy, engine } = await startWithBadVersion(withSetting("bad"));
    Object.assign(engine.containers[0]!.Config, { Env: ["SETTING=bad"] });
    engine.parts = withSetting(restored);
    expect(await deploy("1", { status })).toMatch(outcome);
  });

  test.each([
    ["fails if only its image has a variable that the Compose file lacks", ["FEATURE=on"], refusal],
    ["goes on if it removes a variable", [], /^ok$/],
  ])("%s", async (_, variablesOfImage, outcome) => {
    const { deploy, engine } = await startWithBadVersion({ shop: builtWithoutName });
    Object.assign(engine.containers[0]!.Config, { Env: ["FEATURE=on"] });
    const { run } = engine;
    const addVariables: typeof run = async (args, place) => {
      for (const image of engine.images.values()) Object.assign(image, { Config: { Env: variablesOfImage } });
      return run(args, place);
    };
    Object.assign(engine, { run: addVariables });
    expect(await deploy("1", { status })).toMatch(outcome);
  });

  test("fails although a variable has the version after a slash", async () => {
    const { deploy } = await startWithBadVersion({
      shop: { ...builtWithoutName, environment: { UA: "shop/VERSION" } },
    });
    expect(await deploy("1", { status })).toMatch(refusal);
  });

  test("fails although Docker's client has given the container the variables of its proxy", async () => {
    const { deploy, engine } = await startWithBadVersion({ shop: builtWithoutName });
    Object.assign(engine.containers[0]!.Config, { Env: ["HTTP_PROXY=http://proxy:3128", "no_proxy=localhost"] });
    expect(await deploy("1", { status })).toMatch(refusal);
  });

  test("goes on if a file of configs or secrets was restored", async () => {
    const file = join(root, "restored.conf");
    writeFileSync(file, "");
    const { deploy, engine } = await startWithBadVersion({ shop: builtWithoutName });
    Object.assign(engine.containers[0]!, {
      Created: new Date(Date.now() - 60_000).toISOString(),
      Mounts: [{ Type: "bind", Source: file, Destination: "/run/secrets/app", RW: false }],
    });
    expect(await deploy("1", { status })).toBe("ok");
  });

  test.each([
    ["fails if a mounted file is older than the container", 60_000, refusal],
    ["goes on if a mounted file was restored, even with its old time", -60_000, /^ok$/],
  ])("%s", async (title, createdAfterMs, outcome) => {
    const file = join(root, title);
    writeFileSync(file, "");
    utimesSync(file, 1, 1);
    const { deploy, engine } = await startWithBadVersion({ shop: { ...builtWithoutName, ...mountOf(file) } });
    Object.assign(engine.containers[0]!, { Created: new Date(Date.now() + createdAfterMs).toISOString() });
    expect(await deploy("1", { status })).toMatch(outcome);
  });

  test("builds while .env has the previous version, as that file had when the running image was built", async () => {
    const { deploy, engine, saved } = await startWithBadVersion({ shop: builtWithoutName });
    const savedInBuilds: string[] = [];
    const { run } = engine;
    const watchBuilds: typeof run = (args, place) => {
      if (args.includes("build")) savedInBuilds.push(saved());
      return run(args, place);
    };
    Object.assign(engine, { run: watchBuilds });
    expect(await deploy("1", { status })).toMatch(refusal);
    expect([savedInBuilds, saved()]).toEqual([["VERSION=1"], "VERSION=2"]);
  });

  test.each([
    ["a label", { Labels: { version: "2" } }, refusal],
    ["the ID of the build's previous step", { Image: "sha256:step" }, refusal],
    ["its command", { Cmd: ["other"] }, /^ok$/],
  ])("compares the code of an image that differs from the running one in %s", async (_, Config, outcome) => {
    const { deploy, engine } = await startWithBadVersion({ shop: builtWithName }, { isPruned: true });
    Object.assign(engine.images.get("example/shop:2")!, { Config });
    expect(await deploy("1", { status })).toMatch(outcome);
  });

  test("fails if it builds the code of a failed stop-first deploy again", async () => {
    const { deploy, engine } = startProject({ shop: builtWithoutName });
    engine.code = "bad";
    expect(await deploy("2", { cutover: "failed", inPlace: true })).not.toBe("ok");
    expect(await deploy("1", { status, inPlace: true })).toMatch(refusal);
  });

  test("goes on if a failed deploy has left the previous code running", async () => {
    const { deploy, engine } = startProject({ shop: builtWithoutName });
    engine.code = "good";
    await deploy("1");
    engine.code = "bad";
    expect(await deploy("2", { cutover: "failed" })).not.toBe("ok");
    engine.code = "good";
    expect(await deploy("1", { status })).toBe("ok");
  });

  test("is not assumed for a plain deploy of the previous version", async () => {
    const { deploy } = await startWithBadVersion({ shop: builtWithName }, { isPruned: true });
    expect(await deploy("1")).toBe("ok");
  });
});
