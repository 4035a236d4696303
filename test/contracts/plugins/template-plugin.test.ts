/** The template plugin with real files and programs, on a made-up cluster. */

import { execFileSync, execFile as runFile, spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { plugin } from "../../../src/plugins/built-in/template/index.ts";
import { createPluginBench } from "../../../src/plugins/index.ts";
import type { PluginBench, PluginBenchOptions } from "../../../src/plugins/runtime/bench.ts";

type Options = PluginBenchOptions<typeof plugin.options>;

const list = "{{#each alive}}{{name}}={{address}}\n{{/each}}";
const folders: string[] = [];
const benches: PluginBench[] = [];

afterEach(async () => {
  for (const bench of benches.splice(0)) await bench.stop();
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "serf-ts-template-"));
  folders.push(path);
  return path;
}

/** One other member, so that nothing waits for the cluster to be found. */
async function started(options: Record<string, unknown>, more: Options = {}): Promise<PluginBench> {
  const bench = createPluginBench(plugin, { fileOptions: options, members: [{ name: "web-1" }], ...more });
  benches.push(bench);
  return bench.start();
}

function read(path: string): string {
  return readFileSync(path, "utf8");
}

describe("template files", () => {
  test("the template plugin keeps an existing file beyond start_wait until the agent has joined", async () => {
    const destination = join(folder(), "list");
    writeFileSync(destination, "before");
    const members = [{ name: "self", isJoining: true }];
    const bench = await started({ templates: [{ text: list, destination }] }, { members });
    await bench.advance(60_000);
    expect(read(destination)).toBe("before");
    expect(bench.status).toBe("1 file, as before: the agent has not joined its cluster yet");
    bench.setMember({ name: "self", isJoining: false });
    await bench.advance(200);
    expect([read(destination), bench.status]).toEqual(["self=10.0.0.1\n", "1 file"]);
  });

  test("a template is written at startup, and once more after a burst of member changes", async () => {
    const destination = join(folder(), "list");
    const bench = await started({ templates: [{ text: list, destination, reload: "true" }] });
    expect(read(destination)).toBe("self=10.0.0.1\nweb-1=10.0.0.1\n");
    bench.setMember({ name: "web-2", address: "10.0.0.2" });
    bench.setMember({ name: "web-1", status: "failed" });
    await bench.advance(199);
    expect(read(destination)).toContain("web-1");
    await bench.advance(1);
    expect(read(destination)).toBe("self=10.0.0.1\nweb-2=10.0.0.2\n");
    expect(bench.commands).toHaveLength(2);
    expect(bench.status).toBe("1 file");
  });

  test("a template is written within wait_max, however often members change", async () => {
    const destination = join(folder(), "list");
    const bench = await started({ templates: [{ text: list, destination }], quiet: "1s", wait_max: "2s" });
    for (let change = 0; change < 5; change++) {
      bench.setMember({ name: `n${change}` });
      await bench.advance(500);
    }
    expect(read(destination)).toContain("n3");
  });

  test("a template with unchanged output is neither written nor reloaded", async () => {
    const path = folder();
    const destination = join(path, "list");
    writeFileSync(destination, "self=10.0.0.1\nweb-1=10.0.0.1\n");
    const before = statSync(destination);
    const bench = await started({ templates: [{ text: list, destination, check: "false", reload: "false" }] });
    bench.setMember({ name: "web-1", tags: { a: "b" } });
    await bench.advance(1000);
    expect(bench.commands).toEqual([]);
    expect([statSync(destination).ino, statSync(destination).mtimeMs]).toEqual([before.ino, before.mtimeMs]);
    expect(readdirSync(path)).toEqual(["list"]);
  });

  test("a template's source file is read again on SIGHUP", async () => {
    const path = folder();
    const [source, destination] = [join(path, "list.hbs"), join(path, "list")];
    writeFileSync(source, "{{count alive}}");
    const bench = await started({ templates: [{ source, destination }] });
    expect(read(destination)).toBe("2");
    writeFileSync(source, "{{count alive}} members");
    bench.signal("SIGHUP");
    await bench.advance(200);
    expect(read(destination)).toBe("2 members");
  });

  test("a template's file is written with the configured owner and mode", async () => {
    const destination = join(folder(), "list");
    // For a user or group without a name, `id` prints the number and fails.
    const [user, group] = ["-un", "-gn"].map((flag) => String(spawnSync("id", [flag]).stdout).trim());
    const bench = await started({ templates: [{ text: list, destination, owner: `${user}:${group}`, mode: "0640" }] });
    expect([statSync(destination).mode & 0o777, bench.problem]).toEqual([0o640, undefined]);
  });

  test("a template with an unknown owner is reported and not written", async () => {
    const destination = join(folder(), "list");
    const bench = await started({ templates: [{ text: list, destination, owner: "no-such-user" }] });
    expect(bench.problem).toBe(`${destination}: there is no user "no-such-user" on this machine`);
    expect(existsSync(destination)).toBe(false);
  });
});

describe("template checks", () => {
  test.each(["grep -q self {{file}}", 'grep -q self "{{ file }}"', 'grep -q self "$FILE"'])(
    "the template check %s gets the new content in a temporary file",
    async (check) => {
      const destination = join(folder(), "a list with ' and \"");
      const bench = await started({ templates: [{ text: list, destination, check }] });
      expect([bench.problem, read(destination)]).toEqual([undefined, "self=10.0.0.1\nweb-1=10.0.0.1\n"]);
    },
  );

  test("a failed template check keeps the old file, reloads nothing, reports the cause, and is retried", async () => {
    const path = folder();
    const [destination, fine] = [join(path, "list"), join(path, "fine")];
    writeFileSync(destination, "old\n");
    const check = `test -e '${fine}' || { echo 'line 1: bad word' >&2; exit 3; }`;
    const reload = `echo reloaded >>'${path}/reloads'`;
    const bench = await started({ templates: [{ text: list, destination, check, reload }], start_wait: "0s" });
    expect(bench.problem).toBe(`${destination}: the check refuses the new content: line 1: bad word (exit code 3)`);
    expect([read(destination), readdirSync(path)]).toEqual(["old\n", ["list"]]);
    await bench.advance(1_000);
    writeFileSync(fine, "");
    await bench.advance(10_200);
    expect([bench.problem, read(destination)]).toEqual([undefined, "self=10.0.0.1\nweb-1=10.0.0.1\n"]);
    expect(read(join(path, "reloads"))).toBe("reloaded\n");
  });

  test("a template that fails to render keeps its old file, and other templates are still written", async () => {
    const path = folder();
    const [destination, other] = [join(path, "list"), join(path, "other")];
    writeFileSync(destination, "old\n");
    const text = "{{#each alive}}{{tags.port}}{{/each}}";
    const templates = [
      { text, destination },
      { text: "fine", destination: other },
    ];
    const bench = await started({ templates });
    expect(bench.problem).toContain(`${destination}: template: line 1: there is no variable, tag or helper "port"`);
    expect([read(destination), read(other)]).toEqual(["old\n", "fine"]);
    bench.setMember({ name: "self", tags: { port: "1" } });
    bench.setMember({ name: "web-1", tags: { port: "2" } });
    await bench.advance(200);
    expect([bench.problem, read(destination)]).toEqual([undefined, "12"]);
  });
});

describe("template reloads", () => {
  test("a template's failed reload command is retried although the file is already written", async () => {
    const path = folder();
    const [destination, fine] = [join(path, "list"), join(path, "fine")];
    const reload = `test -e '${fine}' && echo "$FILE" >> '${join(path, "reloads")}'`;
    const bench = await started({ templates: [{ text: "x", destination, reload }], start_wait: "0s" });
    expect(bench.problem).toBe(`${destination}: written, but the reload failed: exit code 1`);
    await bench.advance(1_000);
    writeFileSync(fine, "");
    await bench.advance(10_200);
    expect([bench.problem, read(join(path, "reloads"))]).toEqual([undefined, `${destination}\n`]);
  });

  test("a template can reload a program by signalling the process in pid_file", async () => {
    const path = folder();
    const [destination, pidFile, script] = [join(path, "list"), join(path, "pid"), join(path, "reader")];
    writeFileSync(
      script,
      `#!/bin/sh\ntrap 'echo told; exit' HUP\necho $$ > '${pidFile}'\nwhile :; do sleep 0.05; done\n`,
    );
    chmodSync(script, 0o755);
    const reader = execFile(script);
    await expect.poll(() => existsSync(pidFile) && read(pidFile) !== "").toBe(true);
    const bench = await started({ templates: [{ text: "x", destination, signal: "HUP", pid_file: pidFile }] });
    expect(bench.problem).toBeUndefined();
    expect(await reader).toBe("told\n");
    bench.setMember({ name: "web-2" });
    await bench.advance(200);
    expect(bench.problem).toBeUndefined();
  });

  test.each([
    ["", 'holds no number of a process: ""'],
    ["1", "holds no number of a process"],
    ["-1", "holds no number of a process"],
    ["4194000", "does not run"],
  ])("a template's reload by signal reports a problem if pid_file contains %j", async (pid, problem) => {
    const path = folder();
    const [destination, pidFile] = [join(path, "list"), join(path, "pid")];
    writeFileSync(pidFile, pid);
    // Even a broken plugin is not to signal the first process, or all of them.
    const kill = vi.spyOn(process, "kill").mockImplementation(() => {
      throw Object.assign(new Error("no such process"), { code: "ESRCH" });
    });
    const bench = await started({ templates: [{ text: "x", destination, signal: "SIGHUP", pid_file: pidFile }] });
    const signalled = kill.mock.calls.map(([target]) => target);
    kill.mockRestore();
    expect(bench.problem).toContain(problem);
    expect(signalled).toEqual(pid === "4194000" ? [4194000] : []);
  });
});

test("the template helper `shell` quotes any tag as one shell word", async () => {
  const destination = join(folder(), "script");
  const tags = { text: 'a\'b; $(id) `id` "$HOME" \\ *\nc' };
  const text = "{{#each (where alive name='web-1')}}printf '<%s>' {{shell tags.text}} {{shell ''}}\n{{/each}}";
  await started({ templates: [{ text, destination }] }, { members: [{ name: "web-1", tags }] });
  expect(execFileSync("sh", [destination], { encoding: "utf8" })).toBe('<a\'b; $(id) `id` "$HOME" \\ *_c><>');
});

describe("templates before the agent has found other members", () => {
  test("after startup, an existing template file stays unchanged until another member is found", async () => {
    const destination = join(folder(), "list");
    writeFileSync(destination, "web-1=10.0.0.1\n");
    const bench = await started({ templates: [{ text: list, destination }] }, { members: [] });
    await bench.advance(9_000);
    expect(read(destination)).toBe("web-1=10.0.0.1\n");
    bench.setMember({ name: "web-1" });
    await bench.advance(200);
    expect(read(destination)).toBe("self=10.0.0.1\nweb-1=10.0.0.1\n");
  });

  test("a lone agent overwrites an existing template file after start_wait", async () => {
    const destination = join(folder(), "list");
    writeFileSync(destination, "web-1=10.0.0.1\n");
    const bench = await started({ templates: [{ text: list, destination }] }, { members: [] });
    await bench.advance(10_200);
    expect(read(destination)).toBe("self=10.0.0.1\n");
  });
});

describe("template plugin options", () => {
  const destination = "/tmp/x";
  test.each([
    [{ templates: [{ destination: "x", text: "y" }] }, 'destination must be an absolute path, is "x"'],
    [{ templates: [{ destination }] }, "/tmp/x: give either source or text"],
    [{ templates: [{ destination, text: "a", source: "/b" }] }, "/tmp/x: give either source or text"],
    [{ templates: [{ destination, source: "b" }] }, '/tmp/x: source must be an absolute path, is "b"'],
    [{ templates: [{ destination, text: "\n{{#if}" }] }, "/tmp/x: line 2: found what does not belong there"],
    [{ templates: [{ destination, text: "a", signal: "HUP" }] }, "/tmp/x: signal and pid_file go together"],
    [{ templates: [{ destination, text: "a", signal: "HOP", pid_file: "/p" }] }, '/tmp/x: there is no signal "HOP"'],
    [{ templates: [{ destination, text: "a", mode: "rw" }] }, "must be three or four octal digits"],
    [{ templates: [{ destination, txt: "a" }] }, 'did you mean "text"?'],
    [
      {
        templates: [
          { destination, text: "a" },
          { destination, text: "b" },
        ],
      },
      "two templates have the destination /tmp/x",
    ],
  ])("the template plugin rejects the options %j", (fileOptions, message) => {
    expect(() => createPluginBench(plugin, { fileOptions })).toThrow(message);
  });
});

describe("template dry runs", () => {
  test("a template dry run shows the content and a diff, and writes nothing", async () => {
    const path = folder();
    const [destination, other] = [join(path, "list"), join(path, "sub", "other")];
    writeFileSync(destination, "a\nb\n");
    const templates = [
      { text: "a\n{{self.name}}", destination, check: "false" },
      { text: "x\n", destination: other },
    ];
    const bench = await started({ templates });
    expect(await bench.action("render")).toBe(
      `==> ${destination} would become\na\nself\n==> ${destination} would change by\n` +
        `--- ${destination}\tnow\n+++ ${destination}\trendered\n@@ -1,2 +1,2 @@\n a\n-b\n+self\n\\ No newline at end of file\n` +
        `\n==> ${other} would be new\nx\n`,
    );
    expect(await bench.action("render", other)).toBe(`==> ${other} would be new\nx\n`);
    expect([read(destination), existsSync(other)]).toEqual(["a\nb\n", false]);
  });

  test("a template dry run renders any file by absolute path, and names the line of an error", async () => {
    const source = join(folder(), "try.hbs");
    writeFileSync(source, "{{count alive}}\n");
    const bench = await started({});
    expect(await bench.action("render", source)).toBe("2\n");
    writeFileSync(source, "\n{{cuont alive}}\n");
    await expect(bench.action("render", source)).rejects.toThrow(`${source}: line 2: `);
    await expect(bench.action("render", "try.hbs")).rejects.toThrow("no absolute path");
    expect(await bench.action("render")).toContain("There are no templates");
  });

  test("a template file may be UTF-8 or UTF-16 with a BOM, but not Latin-1 or larger than 16 MiB", async () => {
    const source = join(folder(), "try.hbs");
    const bench = await started({});
    const text = "Zürich: {{count alive}}\r\n";
    for (const content of [Buffer.from(`\ufeff${text}`), Buffer.from(`\ufeff${text}`, "utf16le")]) {
      writeFileSync(source, content);
      expect(await bench.action("render", source)).toBe("Zürich: 2\r\n");
    }
    writeFileSync(source, Buffer.from(text, "latin1"));
    await expect(bench.action("render", source)).rejects.toThrow(`${source}: the text is not UTF-8`);
    await expect(bench.action("render", "/dev/zero")).rejects.toThrow("/dev/zero: the file has more than 16 MiB");
  });
});

describe("template API for other plugins", () => {
  test("other plugins can render a template, write it once, or keep its file up to date until removed", async () => {
    const path = folder();
    const [once, kept] = [join(path, "once"), join(path, "kept")];
    const bench = await started({});
    const text = "{{#each pools}}{{name}} {{@root.self.name}}{{/each}}";
    expect(await bench.call("render", { text, data: { pools: [{ name: "p" }] } })).toBe("p self");
    expect(await bench.call("write", { text: "1", destination: once })).toEqual({ kind: "written" });
    expect(await bench.call("write", { text: "1", destination: once })).toEqual({ kind: "unchanged" });
    expect(await bench.call("write", { text: "2", destination: once, check: "echo no; exit 1" })).toEqual({
      kind: "failed",
      problem: `${once}: the check refuses the new content: no (exit code 1)`,
      isWritten: false,
    });
    expect(await bench.call("add", { text: "{{count alive}}", destination: kept }, "web")).toEqual({ kind: "written" });
    await expect(bench.call("add", { text: "", destination: kept }, "web")).rejects.toThrow("either source or text");
    await expect(bench.call("add", { text: "x", destination: kept }, "api")).rejects.toThrow(
      "is written for web already",
    );
    bench.setMember({ name: "web-2" });
    await bench.advance(200);
    expect([read(once), read(kept), bench.status]).toEqual(["1", "3", "1 file"]);
    await bench.call("remove", kept);
    bench.setMember({ name: "web-3" });
    await bench.advance(200);
    expect([read(kept), bench.status]).toEqual(["3", "0 files"]);
  });
});

/** Runs it to its end, and gives what it printed. */
function execFile(path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    runFile(path, { timeout: 20_000 }, (error, stdout) => (error === null ? resolve(stdout) : reject(error)));
  });
}
