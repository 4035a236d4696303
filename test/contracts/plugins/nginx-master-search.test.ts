/** The search runs in a folder that looks like /proc. A named pipe without data stands for a command line that blocks. */

import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, readdirSync, readlinkSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { findMasters } from "../../../src/plugins/built-in/nginx/master-search.ts";
import { useSandbox } from "../../support/sandbox.ts";

const title = "nginx: master process /usr/sbin/nginx";
const sandbox = useSandbox();

function addProcess(proc: string, pid: number, name: string, command?: string): void {
  mkdirSync(`${proc}/${pid}`);
  writeFileSync(`${proc}/${pid}/comm`, `${name}\n`);
  if (command !== undefined) writeFileSync(`${proc}/${pid}/cmdline`, command);
}

/** Returns a function that ends the read that waits. */
function addBlockingProcess(proc: string, pid: number, name: string): () => void {
  addProcess(proc, pid, name);
  const file = `${proc}/${pid}/cmdline`;
  execFileSync("mkfifo", [file]);
  const pipe = openSync(file, "r+");
  onTestFinished(() => closeSync(pipe));
  return () => writeSync(pipe, "x");
}

function countOpenFiles(proc: string): number {
  return readdirSync("/proc/self/fd").filter((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(`${proc}/`);
    } catch {
      return false;
    }
  }).length;
}

describe.skipIf(process.platform !== "linux")("the search for nginx's masters", () => {
  test("finds a master of any name among many processes, with one open file at a time", async () => {
    const proc = await sandbox.folder();
    for (let pid = 100; pid < 300; pid++) addProcess(proc, pid, "nginx", "nginx: worker process");
    addProcess(proc, 300, "ended");
    addProcess(proc, 301, "web-server", title);
    let isSearching = true;
    const search = findMasters(proc).finally(() => {
      isSearching = false;
    });
    let openFilesMax = 0;
    for (; isSearching; await new Promise(setImmediate)) openFilesMax = Math.max(openFilesMax, countOpenFiles(proc));
    expect(await search).toEqual([{ pid: 301, command: title }]);
    expect(openFilesMax).toBe(1);
  });

  test("passes processes that block, and leaves only one read waiting however often it runs", async () => {
    const proc = await sandbox.folder();
    const [release] = [1, 2, 3].map((pid) => addBlockingProcess(proc, pid, "backup"));
    addProcess(proc, 4, "nginx", title);
    for (let run = 0; run < 3; run++) expect(await findMasters(proc)).toEqual([{ pid: 4, command: title }]);
    // This test holds each of the three pipes open too.
    expect(countOpenFiles(proc)).toBe(3 + 1);
    release!();
    await expect.poll(() => countOpenFiles(proc)).toBe(3);
  });

  test("does not take a pause of the agent for a read that blocks", async () => {
    const proc = await sandbox.folder();
    const release = addBlockingProcess(proc, 1, "backup");
    addProcess(proc, 2, "web-server", title);
    const search = findMasters(proc);
    await expect.poll(() => countOpenFiles(proc), { interval: 1 }).toBe(1 + 1);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
    // The read ends just after the timers that became due in the pause.
    setTimeout(release, 20);
    expect(await search).toEqual([{ pid: 2, command: title }]);
  });

  test("reports a blocking process named nginx without its command, until the read has ended", async () => {
    const proc = await sandbox.folder();
    const release = addBlockingProcess(proc, 1, "nginx");
    addProcess(proc, 2, "web-server", title);
    for (let run = 0; run < 2; run++) expect(await findMasters(proc)).toEqual([{ pid: 1, command: undefined }]);
    expect(countOpenFiles(proc)).toBe(1 + 1);
    release();
    await expect.poll(() => countOpenFiles(proc)).toBe(1);
    rmSync(`${proc}/1`, { recursive: true });
    expect(await findMasters(proc)).toEqual([{ pid: 2, command: title }]);
  });
});
