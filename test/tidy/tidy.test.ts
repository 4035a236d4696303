/**
 * The style of the house as a test: which room may import which, what the protocol rooms must not touch, how long files and
 * functions may be. Limits only ever go down: a file listed under `longFiles` may shrink, never grow.
 */

import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
/** Comments do not count, so that nobody shortens one to fit. */
const fileLinesMax = 400;

/** Files that were longer when they came in, with their length then. Empty is the aim. */
const longFiles: Readonly<Record<string, number>> = {};

/** Suppressions of the linter, by rule, in src. Each carries its reason where it stands; a new one has to be argued here. */
const suppressionsMax: Readonly<Record<string, number>> = {
  // Options of all types in one table; functions that one plugin offers another.
  "lint/suspicious/noExplicitAny": 2,
  // The type of a stream, which must not fail in programs without the types of Node.
  "lint/suspicious/noTsIgnore": 1,
};

/** What each room of `src` may import. A room may always import itself. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  base: [],
  wire: ["base"],
  coordinate: ["base"],
  memberlist: ["base", "wire"],
  serf: ["base", "wire", "memberlist", "coordinate"],
  host: ["base"],
  /** The types and pure rules of services and deploys that the core does not need. */
  platform: ["base"],
  /** Helpers for promises, signals, streams and arguments, which the node and the client share. */
  "api-helpers": ["base"],
  /** Health checks, for the services of an agent and for plugins. */
  checks: ["base", "platform", "host"],
  /** A node's own instances, and its view of the cluster's. Of `host`, child processes and `SerialQueue`. */
  services: ["base", "platform", "memberlist", "serf", "checks", "host"],
  rpc: ["base", "platform", "coordinate"],
  /** Of `host`, the probe of a port. */
  client: ["base", "platform", "host", "services", "coordinate", "rpc", "api-helpers"],
  /** Of `embed`, the events and queries that an agent in a program has in common with a node. */
  agent: [
    "base",
    "platform",
    "services",
    "api-helpers",
    "wire",
    "memberlist",
    "coordinate",
    "serf",
    "host",
    "rpc",
    "embed",
    "checks",
  ],
  /** Many agents in one process. */
  "local-cluster": ["base", "memberlist", "serf", "host", "agent"],
  /** What plugins are made of, and what runs in their threads. The plugin `dashboard` starts the command's server. */
  plugins: ["base", "platform", "services", "checks", "dashboard"],
  /** What runs them beside an agent. */
  "plugin-host": ["base", "services", "host", "rpc", "serf", "agent", "plugins"],
  simulator: ["base", "wire", "memberlist", "coordinate", "serf"],
  /** Finds what is wrong with a cluster, over an agent's RPC. */
  doctor: ["base", "platform", "services", "api-helpers", "rpc", "client"],
  /** A page, an HTTP API and metrics for any agent. Of `serf`, the filters of queries; of `host`, files. */
  dashboard: ["base", "platform", "services", "host", "serf", "api-helpers", "coordinate", "rpc", "client", "doctor"],
  /** Deploys a Docker Compose project, as the script of a deploy. */
  compose: ["base", "platform", "host", "services", "rpc", "client"],
  cli: [
    "base",
    "platform",
    "compose",
    "api-helpers",
    "wire",
    "memberlist",
    "coordinate",
    "serf",
    "host",
    "rpc",
    "client",
    "agent",
    "plugins",
    "plugin-host",
    "local-cluster",
    "simulator",
    "dashboard",
    "doctor",
    "services",
  ],
  /** A node for whoever embeds one: the protocol with promises. */
  embed: ["base", "services", "checks", "api-helpers", "wire", "memberlist", "coordinate", "serf", "host"],
  /** src/index.ts, what the library exports. */
  "index.ts": ["embed", "api-helpers", "base", "wire", "memberlist", "coordinate", "serf", "host"],
  /** Clusters in memory and made-up nodes, for tests of what is built on the library. */
  testing: ["base", "memberlist", "serf", "host", "embed", "index.ts", "simulator"],
};

const protocolRooms = ["base", "wire", "memberlist", "coordinate", "serf"];

/** What a protocol room must not say, and what it says instead. */
const banned: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/\bDate\.now\b|\bnew Date\b|\bperformance\.now\b/, "host.clock"],
  [/\bMath\.random\b|\bgetRandomValues\b|\brandomBytes\b|\brandomUUID\b/, "host.random"],
  [/\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b|\bprocess\.nextTick\b/, "host.timers"],
  [/\basync\b|\bawait\b|\bnew Promise\b|\bPromise\./, "a callback: the protocol is synchronous"],
  [/\bconsole\.|\bprocess\./, "host.logger"],
  [/\bBuffer\b/, "Uint8Array and base/bytes"],
  [/\bfetch\(|\bimport\(/, "nothing: the protocol reaches the world through its host"],
];

/** The modules that the core may import, each in one file. They only compute: no I/O, clock or random numbers. */
const modulesAllowed: Readonly<Record<string, string>> = {
  "src/base/text/json-problem.ts": "jsonc-parser",
  "src/base/text/text-encoding.ts": "@exodus/bytes/encoding-lite.js",
  "src/wire/checksum.ts": "node:zlib",
  "src/wire/cipher.ts": "node:crypto",
  "src/base/cluster/member-filter.ts": "re2js",
};

interface Source {
  readonly path: string;
  readonly room: string;
  readonly text: string;
  /** The text without comments, so that prose may name what code may not. */
  readonly code: string;
  readonly isTest: boolean;
}

const sources = listSources("src");
const production = sources.filter((source) => !source.isTest);

describe("source code conventions", () => {
  test("the convention checks find the source files in src", () => {
    expect(production.length).toBeGreaterThan(8);
  });

  test("every module in src has an entry in the table of allowed imports", () => {
    const unknown = sources.filter((source) => !(source.room in mayImport)).map((source) => source.path);
    expect(unknown).toEqual([]);
  });

  test("each module imports only the modules that it is allowed to import", () => {
    const wrong: string[] = [];
    for (const source of production) {
      for (const imported of importsOf(source)) {
        if (!imported.startsWith(".") || source.path === "src/plugins/system.ts") continue;
        const room = roomOf(relative(root, join(root, dirname(source.path), imported)));
        if (room !== source.room && !mayImport[source.room]?.includes(room))
          wrong.push(`${source.path} imports ${imported}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test("code outside the dashboard's page imports only the built page from it", () => {
    const page = "src/dashboard/page/";
    const wrong: string[] = [];
    for (const source of production.filter(({ path }) => !path.startsWith(page))) {
      for (const imported of importsOf(source)) {
        const path = join(dirname(source.path), imported).replaceAll("\\", "/");
        if (path.startsWith(page) && path !== `${page}index.ts`) wrong.push(`${source.path} imports ${imported}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test("the drawing in ARCHITECTURE.md shows every module before those that it may import", () => {
    const page = readFileSync(join(root, "docs/dev/ARCHITECTURE.md"), "utf8");
    const drawing = page.split("```").find((block) => /^\s+the command /.test(block));
    const drawn: string[] = drawing?.match(/(?<=src\/)\S+/g) ?? [];
    expect(drawn.toSorted()).toEqual(Object.keys(mayImport).sort());
    expect(drawn.filter((room, at) => mayImport[room]?.some((other) => drawn.indexOf(other) < at))).toEqual([]);
  });

  test("the source files have no circular imports", () => {
    expect(findCircle(production)).toBeUndefined();
  });

  test("protocol modules use no I/O, clock, random numbers or promises directly", () => {
    const wrong: string[] = [];
    for (const source of production.filter(({ room }) => protocolRooms.includes(room))) {
      for (const [pattern, instead] of banned) {
        const found = pattern.exec(source.code);
        if (found !== null) wrong.push(`${source.path}: "${found[0]}", use ${instead}`);
      }
      for (const imported of importsOf(source)) {
        if (!imported.startsWith(".") && modulesAllowed[source.path] !== imported)
          wrong.push(`${source.path} imports ${imported}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  test("only src/host/files/replace-file.ts renames files", () => {
    const renaming = production.filter(({ code }) => /\brename(Sync)?\(/.test(code));
    expect(renaming.map(({ path }) => path)).toEqual(["src/host/files/replace-file.ts"]);
  });

  test("only src/host/network/lookup.ts calls Node's dns.lookup", () => {
    const calling = production.filter(({ code }) =>
      /\b(dns|promises)\.lookup\b|\blookup\b.* from "node:dns/.test(code),
    );
    expect(calling.map(({ path }) => path)).toEqual(["src/host/network/lookup.ts"]);
  });

  test("no source or test file exceeds its line limit", () => {
    const wrong: string[] = [];
    for (const source of [...sources, ...listSources("test")]) {
      const lines = source.text.split("\n").filter((line) => !/^\s*(\/\/|\/\*|\*)/.test(line)).length - 1;
      const limit = longFiles[source.path] ?? (source.isTest ? 2 * fileLinesMax : fileLinesMax);
      if (lines > limit) wrong.push(`${source.path}: ${lines} lines without comments, at most ${limit}`);
    }
    expect(wrong).toEqual([]);
  });

  test("linter suppressions in src stay within the allowed count for each rule", () => {
    const counts: Record<string, number> = {};
    for (const { text } of production) {
      for (const [, rule = ""] of text.matchAll(/biome-ignore(?:-all|-start)? ([\w/]+)/g))
        counts[rule] = (counts[rule] ?? 0) + 1;
    }
    const grown = Object.entries(counts).filter(([rule, count]) => count > (suppressionsMax[rule] ?? 0));
    expect(grown).toEqual([]);
  });

  test("source file names are kebab-case, and no file has a to-do marker", () => {
    const wrong = sources
      .filter(({ path }) => !/^[a-z0-9-]+(\.test)?\.tsx?$/.test(path.split("/").at(-1) ?? ""))
      .map(({ path }) => path);
    const todo = [...sources, ...listSources("test")].filter(
      ({ path, text }) => !path.includes("tidy") && /\b(TODO|FIXME|XXX)\b/.test(text),
    );
    expect([...wrong, ...todo.map(({ path }) => path)]).toEqual([]);
  });

  test("no test and no configuration of tests asks for a second try", () => {
    const configuration = { path: "vitest.config.ts", code: readFileSync(join(root, "vitest.config.ts"), "utf8") };
    const tests = [...sources, ...listSources("test"), ...listSources("examples")].filter(({ isTest }) => isTest);
    const retrying = [configuration, ...tests].filter(({ code }) => /[{,]\s*retry:/.test(code));
    expect(retrying.map(({ path }) => path)).toEqual([]);
  });

  test("examples import nothing from the rest of the clone, so that a copy works with the package", () => {
    const outside = listSources("examples").flatMap((source) =>
      importsOf(source).filter((imported) => /^(\.\.\/)+(src|test|scripts|bench)\//.test(imported)),
    );
    expect(outside).toEqual([]);
  });
});

function listSources(folder: string): Source[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => /\.tsx?$/.test(name))
    .map((name) => {
      const path = `${folder}/${name.replaceAll("\\", "/")}`;
      const text = readFileSync(join(root, path), "utf8");
      return {
        path,
        room: roomOf(path),
        text,
        code: withoutComments(text),
        isTest: path.endsWith(".test.ts") || folder === "test",
      };
    });
}

/** "src/wire/lzw.ts" -> "wire" */
function roomOf(path: string): string {
  return path.replaceAll("\\", "/").split("/")[1] ?? "";
}

/** Good enough for this code: strings and template literals here never contain comment marks followed by a banned word. */
function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, "").replace(/(^|\s)\/\/.*$/gm, "$1");
}

function importsOf(source: Source): string[] {
  const pattern =
    /^\s*(?:import|export)\b[^"';]*?from\s*"([^"]+)"|^\s*import\s*"([^"]+)"|\bimport\(\s*"([^"]+)"\s*\)/gm;
  return [...source.code.matchAll(pattern)].map((match) => match[1] ?? match[2] ?? match[3] ?? "");
}

/** Depth first; returns the first circle of value or type imports found. */
function findCircle(files: readonly Source[]): string[] | undefined {
  const edges = new Map(
    files.map((file) => [
      file.path,
      importsOf(file)
        .filter((imported) => imported.startsWith("."))
        .map((imported) => join(dirname(file.path), imported).replaceAll("\\", "/")),
    ]),
  );
  const done = new Set<string>();
  const visit = (path: string, trail: readonly string[]): string[] | undefined => {
    if (trail.includes(path)) return [...trail.slice(trail.indexOf(path)), path];
    if (done.has(path)) return undefined;
    for (const next of edges.get(path) ?? []) {
      const circle = visit(next, [...trail, path]);
      if (circle !== undefined) return circle;
    }
    done.add(path);
    return undefined;
  };
  for (const path of edges.keys()) {
    const circle = visit(path, []);
    if (circle !== undefined) return circle;
  }
  return undefined;
}
