import { describe, expect, onTestFinished, test, vi } from "vitest";
import { shareOpenFiles } from "../../host/processes/open-files.ts";
import type { Usage } from "../../host/processes/process-limits.ts";
import type { MemoryUsage } from "./memory-verdict.ts";
import { type Resource, ResourceWatch } from "./resource-watch.ts";

const mib = 2 ** 20;

function memory(used: number, limit: number, held = used): MemoryUsage {
  return { used: used * mib, limit: limit * mib, held: held * mib };
}

class World {
  memory: readonly MemoryUsage[] = [memory(10, 100)];
  files: Usage | undefined = { used: 30, limit: 1_024 };
  readonly lines: string[] = [];
  readonly calls: Resource[][] = [];
  collections = 0;
  readonly watch = new ResourceWatch({
    logger: { enabled: () => true, log: (level, text) => void this.lines.push(`[${level}] ${text}`) },
    readings: { memory: () => this.memory, files: () => this.files, collect: () => this.collect() },
    shed: (short) => void this.calls.push([...short]),
  });

  /** Called at each garbage collection, so that a test can simulate its effect on the memory. */
  effect: () => void = () => undefined;

  constructor() {
    vi.useFakeTimers();
    this.watch.start();
    onTestFinished(() => {
      this.watch.stop();
      vi.useRealTimers();
    });
  }

  private collect(): void {
    this.collections++;
    this.effect();
  }
}

describe("watching memory and open files", () => {
  test("the resource watch logs nothing and sheds no load while memory and open files are sufficient", () => {
    const world = new World();
    world.watch.check();
    expect(world.lines).toEqual([]);
    expect(world.calls).toEqual([]);
  });

  test("the resource watch warns once about a shortage, sheds load at each check, and logs the recovery", () => {
    const world = new World();
    world.files = { used: 900, limit: 1_024 };
    world.watch.check();
    world.watch.check();
    expect(world.lines).toEqual(["[WARN] agent: 900 of 1024 open files are in use: taking no new clients and streams"]);
    world.files = { used: 800, limit: 1_024 };
    world.watch.check();
    expect(world.lines).toHaveLength(1);
    world.files = { used: 700, limit: 1_024 };
    world.watch.check();
    expect(world.lines[1]).toBe(
      "[INFO] agent: 700 of 1024 open files are in use, no longer too much: taking new clients and streams again",
    );
    expect(world.calls).toEqual([["files"], ["files"], ["files"], []]);
    world.watch.check();
    expect(world.calls).toHaveLength(4);
    expect(world.collections, "collections for want of files").toBe(0);
  });

  test("the resource watch uses the memory reading that is closest to its limit", () => {
    const world = new World();
    world.memory = [memory(10, 100), memory(190, 200)];
    world.watch.check();
    expect(world.lines[0]).toMatch(/^\[WARN\] agent: 190 of 200 MiB of memory are in use: .*closing clients/);
    expect(world.calls).toEqual([["memory"]]);
  });

  test("the resource watch collects garbage shortly after it sheds load, and then checks again", () => {
    const world = new World();
    world.memory = [memory(90, 100)];
    world.effect = () => {
      world.memory = [memory(50, 100)];
    };
    world.watch.check();
    expect(world.collections).toBe(0);
    vi.advanceTimersByTime(1_000);
    expect(world.collections).toBe(1);
    expect(world.lines[1]).toMatch(/^\[INFO\] agent: 50 of 100 MiB .*, no longer too much: taking new clients/);
    expect(world.calls.at(-1)).toEqual([]);
  });

  test("the resource watch repeats garbage collection, with pauses, while memory stays short", () => {
    const world = new World();
    world.memory = [memory(90, 100)];
    vi.advanceTimersByTime(20_000);
    expect(world.collections).toBeGreaterThanOrEqual(5);
    expect(world.collections).toBeLessThanOrEqual(8);
    expect(world.lines).toHaveLength(1);
  });

  test("the resource watch does not count free memory that the allocator retains as a shortage", () => {
    const world = new World();
    world.memory = [memory(140, 160, 120)];
    world.effect = () => {
      world.memory = [memory(138, 160, 20)];
    };
    world.watch.check();
    vi.advanceTimersByTime(1_000);
    expect(world.lines[1]).toBe(
      "[INFO] agent: 138 of 160 MiB of memory are in use, and only 20 MiB hold anything: taking new clients and streams again",
    );
    expect(world.calls.at(-1)).toEqual([]);
    vi.advanceTimersByTime(60_000);
    expect(world.lines, "and stays so").toHaveLength(2);
    world.memory = [memory(140, 160, 100)];
    world.watch.check();
    expect(world.lines, "until it holds much again").toHaveLength(3);
    expect(world.calls.at(-1)).toEqual(["memory"]);
  });

  test.each([
    ["much is held after a collection", memory(140, 160, 70)],
    ["so little is left that it may be killed", memory(155, 160, 20)],
  ])("the resource watch continues to shed load for memory if %s", (_, usage) => {
    const world = new World();
    world.memory = [usage];
    vi.advanceTimersByTime(60_000);
    expect(world.lines).toHaveLength(1);
    expect(world.calls.at(-1)).toEqual(["memory"]);
  });

  test("the resource watch keeps its state when a reading is unavailable", () => {
    const world = new World();
    world.files = { used: 1_000, limit: 1_024 };
    world.watch.check();
    world.files = undefined;
    world.watch.check();
    expect(world.calls).toEqual([["files"], ["files"]]);
  });
});

describe("the share of open files for connections", () => {
  test.each([24, 48, 64, 256, 1_024, 65_536])(
    "an open-file limit of %i allows at least two connections of each kind, with a reserve from 48 up",
    (filesMax) => {
      const { clients, unauthenticated, streams } = shareOpenFiles(filesMax);
      expect(Math.min(clients, unauthenticated, streams)).toBeGreaterThanOrEqual(2);
      if (filesMax >= 48) expect(32 + clients + unauthenticated + streams).toBeLessThan(filesMax);
    },
  );

  test("connection limits stay finite when the open-file limit is unlimited", () => {
    expect(shareOpenFiles(Number.POSITIVE_INFINITY)).toEqual({
      clients: 4_096,
      unauthenticated: 64,
      streams: 1_024,
      ofPlugin: Infinity,
    });
  });
});
