/** Plays random stories of deploys, canaries, rollbacks, partitions and reboots among five machines. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Fleet } from "../support/fakes/fleet.ts";

const names = "abcde";
const actions = ["deploy", "rollback", "canary", "stop", "boot", "cut", "heal", "break", "mend", "wait"] as const;
const stories = fc.array(fc.tuple(fc.constantFrom(...actions, "deploy", "stop", "wait"), fc.constantFrom(...names)), {
  maxLength: 30,
  size: "max",
});

/** The operator's view, which is kept apart from the rules under test. */
class Story {
  readonly fleet = new Fleet(names);
  /** The versions that the operator has chosen for single machines. */
  readonly chosen = new Map<string, string>();
  /** The versions of the releases, and who took part in the last one. */
  readonly released = ["1"];
  witnesses = [...names];
  /** False once a release was made without a witness of the one before, or a deploy has failed halfway. */
  isClear = true;
  private versions = 1;

  constructor() {
    this.fleet.change("de", { region: "us" });
    this.fleet.deploy("1");
  }

  play(action: (typeof actions)[number], name: string): void {
    const { fleet } = this;
    const { isUp, isBroken } = fleet.get(name);
    const changes = { cut: { side: 1 }, heal: { side: 0 }, break: { isBroken: true }, mend: { isBroken: false } };
    if (action === "deploy" && isUp) this.release(String(++this.versions), name);
    if (action === "rollback" && isUp) this.release(this.released.at(-2) ?? "1", name);
    if (action === "canary" && isUp && !isBroken) this.choose(name);
    if (action === "stop") fleet.stop(name);
    if (action === "boot") fleet.boot(name);
    if (action === "wait") fleet.wait();
    if (action in changes) fleet.change(name, changes[action]);
  }

  release(version: string, from: string): void {
    const targets = this.fleet.reachedBy(from).map(({ name }) => name);
    const isOk = this.fleet.deploy(version, { from }) !== false;
    for (const name of targets) if (this.fleet.get(name).code === version) this.chosen.delete(name);
    this.isClear &&= isOk && targets.some((name) => this.witnesses.includes(name));
    if (!isOk) return;
    this.released.push(version);
    this.witnesses = targets;
  }

  private choose(name: string): void {
    const version = `canary${++this.versions}`;
    this.fleet.deploy(version, { from: name, nodes: name });
    this.chosen.set(name, version);
  }

  check(): void {
    const { chosen, fleet, released } = this;
    for (const [name, version] of chosen) expect(fleet.get(name).code, `the choice for ${name}`).toBe(version);
    for (const viewer of [...names].filter((name) => fleet.get(name).isUp)) {
      const reached = fleet.reachedBy(viewer);
      for (const region of new Set(reached.map((one) => one.region)))
        expect(fleet.poolOf(viewer, region), `the pool ${region} on ${viewer}`).not.toEqual([]);
      const isWitnessed = reached.some(({ name }) => this.witnesses.includes(name) && !chosen.has(name));
      const old = fleet.poolOf(viewer).filter(({ code, name }) => code !== released.at(-1) && !chosen.has(name));
      if (this.isClear && isWitnessed)
        expect(
          old.map(({ name }) => name),
          `old code on ${viewer}`,
        ).toEqual([]);
    }
  }
}

test("no pool is emptied, no chosen version is replaced, no old code serves, and all converge in a calm", async () => {
  const property = fc.property(stories, (steps) => {
    const story = new Story();
    const { chosen, fleet } = story;
    for (const [action, name] of steps) {
      story.play(action, name);
      story.check();
    }
    fleet.change(names, { side: 0, isBroken: false });
    fleet.boot(names);
    const hasFailed = [...names].some((name) => fleet.behind(name)?.catchUp === "failed");
    const isServed = story.witnesses.some((name) => !chosen.has(name));
    if (!story.isClear || hasFailed || !isServed) {
      // One further deploy clears everything up, even if a machine misses that too.
      fleet.stop("e");
      story.release("last", "a");
      fleet.boot("e");
    }
    fleet.wait();
    story.check();
    const wanted = [...names].map((name) => `${name}=${chosen.get(name) ?? story.released.at(-1)}`);
    expect(fleet.served()).toBe(wanted.join(" "));
  });
  await fc.assert(property, { numRuns: 300 });
});
