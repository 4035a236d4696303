/** Calls and streams between today's library and that of a release, in both directions. */

import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { loopback } from "../support/network/loopback.ts";
import { sleep, waitFor } from "../support/wait-for.ts";
import { root as today } from "./builds.ts";

const { RELEASE_VERSION: version = "", RELEASE_FOLDER: release = "" } = process.env;

async function start(folder: string, nodeName: string, seed?: Library.SerfNode) {
  const { createSerf }: typeof Library = await import(join(folder, "dist/index.js"));
  const node = await createSerf({ nodeName, bind: `${loopback}:0`, memberlist: { keys: [new Uint8Array(16)] } });
  onTestFinished(() => node.shutdown());
  if (seed !== undefined) await node.join([`${loopback}:${seed.localMember.port}`]);
  return node;
}

describe.each([
  [`${version} calls today's build`, release, today],
  [`today's build calls ${version}`, today, release],
])("%s", (_, callerFolder, serverFolder) => {
  async function setUp() {
    const server = await start(serverFolder, "server");
    const caller = await start(callerFolder, "caller", server);
    const call = (name: string, payload = "", signal?: AbortSignal) =>
      caller.call("server", name, payload, { signal }).then(String, (error) => error.code ?? error.name);
    return { server, caller, call };
  }

  test("between two versions of serf-ts, each call of a burst runs once, and errors keep their codes", async () => {
    const { server, call } = await setUp();
    expect(await call("echo")).toBe("NOT_SUPPORTED");
    let runs = 0;
    server.serve("echo", ({ payload }) => {
      runs += 1;
      return payload;
    });
    server.serve("fail", () => Promise.reject(new Error("no")));
    const payloads = Array.from({ length: 2_000 }, (_, index) => `${index}`.padEnd(index === 7 ? 3_000_000 : 0));
    expect([await Promise.all(payloads.map((payload) => call("echo", payload))), runs]).toEqual([payloads, 2_000]);
    expect([await call("fail"), await call("none")]).toEqual(["CALL_FAILED", "NOT_SUPPORTED"]);
  });

  test("between two versions of serf-ts, an abort reaches the handler, and a leave lets calls finish", async () => {
    const { server, call } = await setUp();
    const signals: AbortSignal[] = [];
    server.serve("hang", ({ signal }) => new Promise<void>(() => signals.push(signal)));
    const stop = new AbortController();
    const hanging = call("hang", "", stop.signal);
    await waitFor(() => signals.length === 1, { what: "the handler" });
    stop.abort({ code: "mine" });
    await waitFor(() => signals[0]!.aborted, { what: "its signal" });
    server.serve("leave", async () => {
      void server.leave();
      await waitFor(() => server.state === "left", { what: "the leave" });
      return sleep(200).then(() => "done");
    });
    expect([await hanging, await call("leave"), await call("hang")]).toEqual(["mine", "done", "CALL_NOT_SENT"]);
  });

  test("between two versions of serf-ts, a stream carries a request and its answer", async () => {
    const { server, caller } = await setUp();
    server.serveStream("echo", ({ stream }) => pipeline(stream, stream));
    const sent = "x".repeat(1_000_000);
    expect(await pipeline([sent], await caller.openStream("server", "echo"), text)).toBe(sent);
  });
});
