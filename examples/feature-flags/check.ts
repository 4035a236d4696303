/** Runs the example and checks what its README says. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type Copy, startCopy } from "../shared/copies.ts";
import { eventually } from "../shared/hosts.ts";

const wanted: Record<string, string> = {};
const hasAll = async ({ url }: Copy) => assert.deepEqual(await (await fetch(`${url}/flags`)).json(), wanted);

async function set({ url }: Copy, name: string, body: string): Promise<string> {
  wanted[name] = body;
  return (await fetch(`${url}/flags/${name}`, { method: "PUT", body })).text();
}

const a = await startCopy("a");
const b = await startCopy("b", { JOIN: a.address });
const c = await startCopy("c", { JOIN: a.address });
const copies = [a, b, c];
for (const copy of copies)
  await eventually(
    `${copy.name} to reach all`,
    async () => (await set(copy, "flag-0", "off")) === "received by a b c\n",
  );

await Promise.all(Array.from({ length: 60 }, (_, index) => set(copies[index % 3]!, `flag-${index}`, `${index} %`)));
for (const copy of copies) await hasAll(copy);

a.child.kill("SIGKILL");
await once(a.child, "exit");
assert.equal(await set(b, "flag-1", "on"), "received by b c\n");

// A late joiner has all flags before it answers its first request.
const d = await startCopy("d", { JOIN: c.address });
await hasAll(d);

// A copy that hangs until it is marked as failed misses a change, and catches up.
c.child.kill("SIGSTOP");
await set(d, "flag-2", "on");
assert.equal(await set(d, "flag-3", "on"), "received by b d\n");
c.child.kill("SIGCONT");
await eventually("c to catch up", () => hasAll(c));
process.exit(0);
