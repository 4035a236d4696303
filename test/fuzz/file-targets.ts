/** Everything that reads files which people, editors and power failures change. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type AgentConfig, loadConfig } from "../../src/agent/config/config.ts";
import { parseSeedList } from "../../src/agent/discovery/seed-commands.ts";
import { parseEventHandler } from "../../src/agent/scripts/event-handler.ts";
import { splitHandlers } from "../../src/agent/scripts/handler-list.ts";
import { restoreState } from "../../src/agent/state-files.ts";
import { utf8Decode, utf8Encode } from "../../src/base/bytes.ts";
import { SerfError } from "../../src/base/errors.ts";
import { readByKeys } from "../../src/base/options/keyed-options.ts";
import { findRepeatedKey, parseJson } from "../../src/base/text/json-problem.ts";
import { decodeText } from "../../src/base/text/text-encoding.ts";
import { historyRecord } from "../../src/dashboard/history/history.ts";
import { parseRecords } from "../../src/dashboard/history/record-file.ts";
import { splitNames, splitTagFilters } from "../../src/dashboard/page/form-values.ts";
import { readOutput } from "../../src/dashboard/page/output.ts";
import { parseAhosts } from "../../src/host/network/getent.ts";
import { InstanceFiles } from "../../src/plugin-host/instance-files.ts";
import { poolOptions } from "../../src/plugins/balancer/pool-model.ts";
import { findSitesProblem } from "../../src/plugins/balancer/sites.ts";
import { maySelectOtherServers, readWrittenServers } from "../../src/plugins/balancer/written-servers.ts";
import { findSharedAddress } from "../../src/plugins/built-in/haproxy/config-text.ts";
import { readStreamServer } from "../../src/plugins/built-in/haproxy/runtime-socket.ts";
import {
  includesIn,
  listensOf,
  outerDirectivesIn,
  parseTimeMs,
  serversIn,
  upstreamsIn,
} from "../../src/plugins/built-in/nginx/config-text.ts";
import { readHttpSection } from "../../src/plugins/built-in/nginx/http-section.ts";
import { readRetryAfter } from "../../src/plugins/built-in/webhook/post.ts";
import { describeWithPlace } from "../../src/plugins/thread/error-place.ts";
import { readSnapshot } from "../../src/serf/snapshots/snapshot-format.ts";
import { decodeList, encodeList } from "../../src/services/instance-list.ts";
import { servicesOf } from "../../src/services/instances.ts";
import { readService } from "../../src/services/own/declaration.ts";
import { listReplaced, readReleaseNote } from "../../src/services/releases/release.ts";
import type { FuzzTarget } from "./fuzz.ts";

const shortText = { inputBytesMax: 4_096 };
const folder = mkdtempSync(join(tmpdir(), "serf-ts-fuzz-"));
process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
const path = join(folder, "a.json");
const unlogged = () => undefined;
const stateConfig = loadConfig({}, "host").config;

/** In UTF-8, with a mark, and in UTF-16. */
function asSaved(...texts: readonly string[]): Uint8Array[] {
  return texts.flatMap((text) => [
    utf8Encode(text),
    utf8Encode(`\ufeff${text.replaceAll("\n", "\r\n")}`),
    Uint8Array.from(Buffer.from(`\ufeff${text}`, "utf16le")),
  ]);
}

function isProblem(result: unknown): boolean {
  return typeof result === "object" && result !== null && "problem" in result;
}

const release = {
  id: "c",
  version: "2",
  handler: "deploy",
  timeoutMs: 0,
  healthTimeoutMs: 1,
  isRollback: false,
  previous: "1",
  missed: ["web-2"],
  replaces: "b=1 =0",
};

export const fileTargets: Readonly<Record<string, FuzzTarget>> = {
  text: {
    ...shortText,
    seeds: asSaved("node_name\nzürich 🐟"),
    decode: decodeText,
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 1000 + 4 * bytes,
  },
  service: {
    ...shortText,
    seeds: ["api:9000", "api:9000/health", '{"name": "db", "port": 5432, "check": {"tcp": "5432", "fall": 2}}'].map(
      utf8Encode,
    ),
    decode: (input) => readService(utf8Decode(input)),
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 4000 + 20 * bytes,
  },
  "instance-list": {
    ...shortText,
    seeds: [
      encodeList({
        releases: new Map([["api", { last: release, deployed: "2", catchUp: ["deploy"], oldIds: ["b"] }]]),
        instances: [
          { service: "api", id: "api", port: 80, verdict: "up" },
          {
            service: "api",
            id: "b",
            port: 81,
            verdict: "down",
            address: "fd00::1",
            weight: 2,
            tags: { a: "b" },
            maintenance: "",
            url: "https://shop.example/",
            urlResult: { state: "works", answer: "HTTP 200", certificate: { fromMs: 1, untilMs: 2 } },
          },
        ],
      }),
    ],
    decode: decodeList,
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 4000 + 20 * bytes,
  },
  "release-note": {
    ...shortText,
    seeds: [utf8Encode(JSON.stringify({ release, isPinned: false }))],
    decode: (input) => {
      const note = readReleaseNote(utf8Decode(input));
      return note?.release ? listReplaced(note.release) : { problem: "no release" };
    },
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 4000 + 20 * bytes,
  },
  "written-servers": {
    ...shortText,
    seeds: [
      "frontend in\n    bind *:80\n    default_backend web\nbackend web\n    server web-1 10.0.0.1:80 weight 1 check\n",
      "upstream web {\n    server [fd00::1]:80 weight=2 max_fails=1; # web-1\n}\nserver {\n",
    ].map((text) => utf8Encode(`# Written by the plugin web of serf from the members\n${text}`)),
    decode: (input) => {
      const text = utf8Decode(input);
      maySelectOtherServers(text, "", { pools: [], problems: [], servers: new Map() });
      return readWrittenServers(text);
    },
    isRefusal: (result) => result === undefined,
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  "nginx-config": {
    ...shortText,
    seeds: [
      'http { # include a;\n include "conf.d/*.conf"; include /b; server { listen 80; server_name a; } upstream u { server [::1]:80; } }',
    ].map(utf8Encode),
    decode: (input) =>
      [includesIn, hostsIn, listensOf, serversIn, upstreamsIn].flatMap<unknown>((read) => read(utf8Decode(input))),
    isRefusal: (result) => (result as readonly string[]).length === 0,
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  "nginx-directives": {
    ...shortText,
    seeds: ['proxy_read_timeout "1m 30s"; location /a { if ($b) { return 200 "\\"}"; } }'].map(utf8Encode),
    decode: (input) => outerDirectivesIn(utf8Decode(input)).map(({ words }) => parseTimeMs(words[1] ?? "")),
    isRefusal: (result) => (result as readonly number[]).length === 0,
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  getent: {
    ...shortText,
    seeds: ["fe80::1%2       STREAM shop.example\n192.0.2.1       DGRAM  \n"].map(utf8Encode),
    decode: (input) => parseAhosts(utf8Decode(input)),
    isRefusal: (result) => (result as readonly object[]).length === 0,
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  "error-place": {
    ...shortText,
    seeds: ["file:///a%20b.mjs:3\nconst = 1\n    at async start (/srv/a.js:2:6)\n    at C:\\a.js:1:1"].map(utf8Encode),
    decode: (input) => describeWithPlace(Object.assign(new Error(""), { stack: utf8Decode(input) })),
    isRefusal: (result) => !String(result).includes("(at "),
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  sites: {
    ...shortText,
    seeds: ["*:443,[::]:443 ssl\nShop.example,*.a\n/api/\n*:80\n/a.pem"].map(utf8Encode),
    decode: (input) => {
      const [bind = "", host, path, redirect_from, certificate] = utf8Decode(input).split("\n");
      findSharedAddress(`frontend a\nbind ${utf8Decode(input)}`, "");
      const read = readByKeys(poolOptions, { bind: [bind], host, path, redirect_from, certificate });
      return "problem" in read ? read.problem : findSitesProblem([read.value as never]);
    },
    isRefusal: (result) => result !== undefined,
    resultBytesMax: (bytes) => 4000 + 40 * bytes,
  },
  "haproxy-stream": {
    ...shortText,
    seeds: ["0x1: proto=tcpv4 src=10.0.0.9:4 fe=web be=web srv=web-1:shop ts=00"].map(utf8Encode),
    decode: (input) => readStreamServer(utf8Decode(input)),
    isRefusal: (result) => result === "",
    resultBytesMax: (bytes) => 4000 + 20 * bytes,
  },
  "service-tag": {
    ...shortText,
    seeds: ["svc.api=9000", "svc.a-b=80:down"].map(utf8Encode),
    decode: (input) => {
      const [key = "", value = ""] = utf8Decode(input).split("=");
      return servicesOf({ name: "a", address: "10.0.0.1", status: "alive", tags: { [key]: value } })[0];
    },
    isRefusal: (result) => result === undefined,
    resultBytesMax: () => 1000,
  },
  "retry-after": {
    ...shortText,
    seeds: ["30", "Thu, 01 Jan 2026 00:00:30 GMT"].map(utf8Encode),
    decode: (input) => readRetryAfter({ "retry-after": utf8Decode(input) }, 0),
    isRefusal: (result) => result === undefined,
    resultBytesMax: () => 1000,
  },
  json: {
    ...shortText,
    seeds: asSaved('{"a": {"b": [1, -2.5e3, "\\u00e4"], "B": null}, "A": true}').slice(0, 1),
    decode: (input) => {
      const text = utf8Decode(input);
      findRepeatedKey(text, String);
      return parseJson(text);
    },
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  config: {
    ...shortText,
    seeds: [
      '{"node_name": "a", "tags": {"role": "web"}, "start_join": ["a"], "protocol": 5, "retry_interval": "30s"}',
      '{"Bind": "0.0.0.0", "event_handlers": ["member-join,user:deploy=sh"], "leave_on_terminate": true, "mdns": {"interface": "x"}}',
    ].map(utf8Encode),
    decode: (input) => readingFile(input, () => loadConfig({ configPaths: [path] }, "host").config),
    isRefusal: (result) => typeof result === "string",
    resultBytesMax: (bytes) => 30_000 + 100 * bytes,
  },
  "state-file": {
    ...shortText,
    seeds: asSaved('{\n  "dc": "zürich",\n  "role": "web"\n}', '[\n  "AAAAAAAAAAAAAAAAAAAAAA=="\n]'),
    decode: (input) => {
      const restore = (files: Partial<AgentConfig>) => () => restoreState({ ...stateConfig, ...files }, unlogged);
      const tags = readingFile(input, restore({ tagsFile: path }));
      return typeof tags === "string" ? readingFile(input, restore({ keyringFile: path })) : tags;
    },
    isRefusal: (result) => typeof result === "string",
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "plugin-file": {
    ...shortText,
    seeds: asSaved(
      '{"plugin": "hosts", "enabled": false, "options": {"domain": "serf"}}',
      '{"plugin": "x", "folder": "/x"}',
    ),
    decode: (input) => readingFile(input, () => new InstanceFiles({ all: [folder], home: folder }).read()),
    isRefusal: (result) => (result as { broken: readonly unknown[] }).broken.length > 0,
    resultBytesMax: (bytes) => 2000 + 100 * bytes,
  },
  "event-handler": {
    ...shortText,
    seeds: [
      "member-join,user:deploy=./deploy.sh --fast",
      '{"events": "user:deploy", "script": "./deploy.sh", "timeout": "30s", "concurrency": 2, "tags": {"role": "web"}}',
    ].map(utf8Encode),
    decode: (input) => parseEventHandler(utf8Decode(input)),
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 20_000 + 400 * bytes,
  },
  "seed-list": {
    ...shortText,
    seeds: asSaved("10.0.0.1\t10.0.0.2:7946\r\n[fe80::1%eth0]:7946,seed.example\n"),
    decode: (input) => parseSeedList(utf8Decode(input)),
    isRefusal: isProblem,
    resultBytesMax: (bytes) => 4_000 + 100 * bytes,
  },
  "handler-list": {
    ...shortText,
    seeds: ['user:a=x,member-join,member-leave=cut -d, \'a,b\' "c,\\"",./z', "a\nb,c"].map(utf8Encode),
    decode: (input) => splitHandlers(utf8Decode(input)),
    isRefusal: (handlers) => (handlers as string[]).length < 2,
    resultBytesMax: (bytes) => 1000 + 100 * bytes,
  },
  history: {
    ...shortText,
    seeds: asSaved(
      '{"format":"serf-dashboard","version":1}\n{"droppedMs":0}\n{"number":1,"event":{"timeMs":1,"kind":"missed"}}\n{"num',
    ),
    decode: (input) => parseRecords(input, historyRecord),
    isRefusal: (result) => result === undefined,
    resultBytesMax: (bytes) => 2000 + 300 * bytes,
  },
  "coloured-output": {
    ...shortText,
    seeds: ["a\x1b[1;31m\x1b[Kb\r\n\x1b(B\x1b[m\u202e", "\x1b[38;5;200;48;2;1;2;3mc\x1b[38:5:1m\x1b[2J"].map(
      utf8Encode,
    ),
    decode: (input) => readOutput(utf8Decode(input)),
    isRefusal: (parts) => (parts as unknown[]).length < 2,
    resultBytesMax: (bytes) => 1000 + 100 * bytes,
  },
  formValues: {
    ...shortText,
    seeds: ["web-2, web-3,db-\\d{1,2}", "role=web,zones=a,b rack=1"].map(utf8Encode),
    decode: (input) => [...splitNames(utf8Decode(input)), ...splitTagFilters(utf8Decode(input))],
    isRefusal: (words) => (words as unknown[]).length < 3,
    resultBytesMax: (bytes) => 1000 + 100 * bytes,
  },
  snapshot: {
    ...shortText,
    seeds: asSaved(
      "alive: a b 10.0.0.1:7946\n# failed: c [fe80::1]:1\nnot-alive: a b\nclock: 7\nleave\nclock: 9",
      "alive: a 10.0.0.1:7946\nclock: 5\0\0\0\0alive: b 10.0.0.2:7946\nclock: 3clock: 4\n",
      "event-clock: 2\n# event: 3 2166136261\nevent-clock: 3\n# present: 1800000000000 1799999400000 2\n# present: no\n",
    ),
    decode: (input) => readSnapshot(input, false),
    isRefusal: (result) => (result as { warnings: readonly string[] }).warnings.length > 0,
    resultBytesMax: (bytes) => 2000 + 300 * bytes,
  },
};

/** The documented error is a result; any other is not. */
function readingFile(input: Uint8Array, read: () => unknown): unknown {
  // Some file systems wait for the disk when a file is emptied and written again.
  rmSync(path, { force: true });
  writeFileSync(path, input);
  try {
    return read();
  } catch (error) {
    if (error instanceof SerfError) return `${error.code} ${error.message}`;
    throw error;
  }
}

function hostsIn(given: string): string[] {
  const text = `http { ${given}`;
  const includes = includesIn(text).map((one) => ({ ...one, paths: ["main"] }));
  const files = new Map([["main", { text, includes, isPluginFile: false }]]);
  return readHttpSection({ main: "main", files }).servers.flatMap(({ hosts }) => hosts);
}
