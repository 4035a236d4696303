/** Runs the example and checks what its README says. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Copy, startCopy } from "../shared/copies.ts";
import { eventually } from "../shared/hosts.ts";

const folder = mkdtempSync(join(tmpdir(), "serf-ts-embed-"));
const SNAPSHOT = join(folder, "snapshot");
process.once("exit", () => rmSync(folder, { recursive: true, force: true }));

const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`);
const valueFor = (key: string) => key.padEnd(50_000, ".");
const ask = async ({ url }: Copy, path: string, init?: RequestInit) => (await fetch(url + path, init)).text();
const sees = (copy: Copy, path: string, wanted: object) =>
  eventually(`${path} of ${copy.name}`, async () => assert.deepEqual(JSON.parse(await ask(copy, path)), wanted));

/** Reads or writes all keys at once. Returns for each the copy that has the right value, if any. */
function holders(copy: Copy, method: "GET" | "PUT"): Promise<(string | undefined)[]> {
  const holderOf = async (key: string) => {
    const answer = await ask(copy, `/cache/${key}`, { method, body: method === "PUT" ? valueFor(key) : null });
    return answer.startsWith(`${valueFor(key)} (from `) ? answer.at(-3) : undefined;
  };
  return Promise.all(keys.map(holderOf));
}

const a = await startCopy("a");
const b = await startCopy("b", { JOIN: a.address, SNAPSHOT });
const c = await startCopy("c", { JOIN: a.address });
for (const copy of [a, b, c]) await sees(copy, "/members", { a: "alive", b: "alive", c: "alive" });

const owners = await holders(a, "PUT");
assert.deepEqual(new Set(owners), new Set("abc"));
assert.deepEqual(await holders(b, "GET"), owners);
const shareOf = (name: string) => owners.filter((owner) => owner === name).length;
await sees(c, "/count", { a: shareOf("a"), b: shareOf("b"), c: shareOf("c") });

// Only the keys of a killed copy are lost.
c.child.kill("SIGKILL");
await once(c.child, "exit");
assert.deepEqual(
  await holders(a, "GET"),
  owners.map((owner) => (owner === "c" ? undefined : owner)),
);
await sees(a, "/members", { a: "alive", b: "alive", c: "failed" });

const d = await startCopy("d", { JOIN: a.address });
await sees(a, "/members", { a: "alive", b: "alive", c: "failed", d: "alive" });
const newOwners = await holders(a, "PUT");
assert.deepEqual(new Set(newOwners), new Set("abd"));
assert.deepEqual(await holders(d, "GET"), newOwners);

await ask(b, "/flush", { method: "POST" });
await sees(a, "/count", { a: 0, b: 0, d: 0 });

b.child.kill("SIGKILL");
d.child.kill("SIGTERM");
assert.deepEqual(await once(d.child, "exit"), [0, null]);
await sees(a, "/members", { a: "alive", b: "failed", c: "failed", d: "left" });

// Without JOIN, the snapshot leads b back.
await startCopy("b", { SNAPSHOT });
await sees(a, "/members", { a: "alive", b: "alive", c: "failed", d: "left" });
process.exit(0);
