/** Plugins that start while their agent looks for its cluster keep their servers, and obey their options. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { plugin as dns } from "../../../src/plugins/built-in/dns/index.ts";
import { plugin as haproxy } from "../../../src/plugins/built-in/haproxy/index.ts";
import { plugin as hosts } from "../../../src/plugins/built-in/hosts/index.ts";
import { plugin as monitoring } from "../../../src/plugins/built-in/monitoring/index.ts";
import { plugin as nginx } from "../../../src/plugins/built-in/nginx/index.ts";
import { plugin as template } from "../../../src/plugins/built-in/template/index.ts";
import { type BenchMember, createPluginBench, type Plugin, type PluginBench } from "../../../src/plugins/index.ts";
import type { StartCause } from "../../../src/plugins/plugin.ts";
import { ask, WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

type Options = Record<string, unknown>;

const sandbox = useSandbox();
const web = { name: "web-1", address: "10.0.0.2", tags: { role: "web" } };
const searching = [{ name: "self", isJoining: true }];
const benches: PluginBench[] = [];
const stopAll = async () => {
  for (const bench of benches.splice(0).reverse()) await bench.stop();
};
afterEach(stopAll);

/** Stops the last run, and starts the plugin with its data in `folder`. */
async function restart(
  plugin: unknown,
  folder: string,
  fileOptions: Options,
  members: readonly BenchMember[],
  cause: StartCause = "addition",
) {
  await stopAll();
  const { start, ...declared } = plugin as Plugin;
  const templates = await createPluginBench(template).start();
  const bench = createPluginBench(
    {
      ...declared,
      start: (context) => start({ ...context, pools: { ...context.pools, cause }, dataDirectory: async () => folder }),
    },
    { fileOptions, members, uses: { template: { render: (given: unknown) => templates.call("render", given) } } },
  );
  benches.push(templates, bench);
  return bench.start();
}

const read = (path: string) => readFileSync(path, "utf8");
const templateOf = (destination: string, word: string) => ({
  templates: [{ destination, text: `${word}{{#each alive}} {{address}}{{/each}}` }],
});

describe.each([
  { plugin: template, optionsOf: templateOf },
  { plugin: hosts, optionsOf: (file: string, domain: string) => ({ file, domain }) },
  {
    plugin: monitoring,
    optionsOf: (file: string, word: string) => ({ nagios_file: file, nagios_use: word }),
  },
])("the $plugin.name plugin", ({ plugin, optionsOf }) => {
  async function afterFirstRun(members: readonly BenchMember[] = [web]) {
    const folder = await sandbox.folder();
    const file = join(folder, "file");
    await restart(plugin, folder, optionsOf(file, "first"), members);
    await stopAll();
    return { folder, file };
  }

  test("a file plugin keeps its servers over restarts, applies new options, and updates after the join", async () => {
    const { folder, file } = await afterFirstRun();
    await restart(plugin, folder, optionsOf(file, "second"), searching);
    const bench = await restart(plugin, folder, optionsOf(file, "third"), searching);
    await bench.advance(3_600_000);
    expect(read(file)).toContain("third");
    expect(read(file)).toContain(web.address);
    expect(bench.status).toBe(
      "1 file, with the members from before the start: the agent has not joined its cluster yet",
    );
    bench.setMember({ name: "web-2", address: "10.0.0.3" });
    bench.setMember({ name: "self", isJoining: false });
    await bench.advance(200);
    expect([read(file).match(/10\.0\.0\.[23]/g), bench.status]).toEqual([["10.0.0.3"], "1 file"]);
  });

  test.each([
    ["with saved members", true],
    ["after an upgrade", false],
  ])("a file plugin drops its former servers when start_wait expires, %s", async (_, isSaved) => {
    const { folder, file } = await afterFirstRun();
    const options = { ...optionsOf(file, "first"), start_wait: "10s" };
    const bench = await restart(plugin, isSaved ? folder : await sandbox.folder(), options, searching);
    await bench.advance(9_999);
    expect(read(file)).toContain(web.address);
    await bench.advance(201);
    expect(read(file)).not.toContain(web.address);
  });

  test("a file plugin keeps an earlier version's file over two restarts before the join, and reports it", async () => {
    const { file } = await afterFirstRun();
    const [before, folder] = [read(file), await sandbox.folder()];
    await restart(plugin, folder, optionsOf(file, "first"), searching);
    const bench = await restart(plugin, folder, optionsOf(file, "first"), searching);
    await bench.advance(3_600_000);
    expect([read(file), bench.status]).toEqual([before, "1 file, as before: the agent has not joined its cluster yet"]);
    expect(bench.log).toEqual([expect.stringContaining("To write it now, set start_wait=0s")]);
  });

  test("a file plugin rewrites an earlier version's file at once if it lists no other servers", async () => {
    const { file } = await afterFirstRun([]);
    const folder = await sandbox.folder();
    await restart(plugin, folder, optionsOf(file, "first"), searching);
    await restart(plugin, folder, optionsOf(file, "second"), searching);
    expect(read(file)).toContain("second");
  });

  test("a file plugin does not restore saved members if an earlier version has since written the file", async () => {
    const { folder, file } = await afterFirstRun();
    const newer = read(file).replaceAll(web.address, "10.0.0.9");
    writeFileSync(file, newer);
    await restart(plugin, folder, optionsOf(file, "first"), searching);
    expect(read(file)).toBe(newer);
  });

  test("a file plugin keeps the servers in its file if its saved member list is corrupt", async () => {
    const { folder, file } = await afterFirstRun();
    writeFileSync(join(folder, "members.json"), '{"members": [{"name"');
    await restart(plugin, folder, optionsOf(file, "first"), searching);
    expect(read(file)).toContain(web.address);
  });

  test("a file plugin deletes its saved member list when it is removed", async () => {
    const { folder, file } = await afterFirstRun();
    await restart(plugin, folder, optionsOf(file, "first"), searching);
    await benches.pop()!.stop("removed");
    expect(existsSync(join(folder, "members.json"))).toBe(false);
  });
});

test("a new template gets the saved members, which an agent without seeds drops after ten seconds", async () => {
  const folder = await sandbox.folder();
  const [first, second] = [join(folder, "first"), join(folder, "second")];
  await restart(template, folder, templateOf(first, "servers"), [web]);
  writeFileSync(second, "the example of a package");
  const bench = await restart(template, folder, templateOf(second, "servers"), []);
  expect(read(second)).toBe("servers 10.0.0.1 10.0.0.2");
  await bench.advance(10_200);
  expect(read(second)).toBe("servers 10.0.0.1");
});

test("the template plugin owes a reload over restarts and new options, until one has succeeded", async () => {
  const folder = await sandbox.folder();
  const [destination, log] = [join(folder, "file"), join(folder, "log")];
  for (const reload of ["false", "exit 2", `echo first >>${log}`, `echo second >>${log}`])
    await restart(template, folder, { templates: [{ destination, text: "fixed", reload }] }, [web]);
  expect(read(log)).toBe("first\n");
});

test("the hosts plugin adds its block before the join if the file has none", async () => {
  const folder = await sandbox.folder();
  const file = join(folder, "hosts");
  writeFileSync(file, "127.0.0.1 localhost\n");
  await restart(hosts, folder, { file }, searching);
  expect(read(file)).toContain("10.0.0.1\tself");
});

test("the dns plugin serves its former members in a renamed zone until start_wait expires", async () => {
  const [folder, listen] = [await sandbox.folder(), [`127.0.0.1:${await sandbox.port()}`]];
  const first = await restart(dns, folder, { listen }, []);
  first.setMember(web);
  const bench = await restart(dns, folder, { listen, zone: "shop.", start_wait: "1m" }, searching);
  await bench.advance(59_999);
  expect(await bench.action("zone")).toContain("web.role.shop.\t5\tIN\tA\t10.0.0.2");
  await bench.advance(101);
  expect(await bench.action("zone")).not.toContain(web.address);
});

for (const [name, plugin] of [
  ["haproxy", haproxy],
  ["nginx", nginx],
] as const) {
  describe.skipIf(requirePeer(name) === undefined)(name, () => {
    async function afterFirstRun(more: Options = {}) {
      const folder = await sandbox.folder();
      const server = await WebServer.start("web-1");
      sandbox.onClose(() => server.close());
      const members = [{ ...web, address: "127.0.0.1", tags: { role: "web", port: String(server.port) } }];
      const poolOf = async (name: string) => {
        const port = await sandbox.port();
        return { port, options: { name, tag: "role=web", bind: [`127.0.0.1:${port}`] } };
      };
      const [kept, removed] = [await poolOf("kept"), await poolOf("removed")];
      const options = { program: requirePeer(name), config: join(folder, "config"), ...more };
      const first = { ...options, pools: [kept.options, removed.options] };
      const bench = await restart(plugin, folder, first, members);
      return { bench, folder, options, first, poolOf, kept, removed, members };
    }

    test("a restarted load balancer plugin serves its former servers in a new pool, and closes a removed pool", async () => {
      const { folder, options, poolOf, kept, removed } = await afterFirstRun();
      const added = await poolOf("added");
      await restart(plugin, folder, { ...options, pools: [kept.options, added.options] }, searching);
      expect([await ask(kept.port), await ask(added.port)]).toEqual(["web-1", "web-1"]);
      await expect(ask(removed.port)).rejects.toThrow("ECONNREFUSED");
    });

    test("a load balancer plugin reads its servers from an earlier version's file, and applies changed pools", async () => {
      const { options, poolOf, kept, removed } = await afterFirstRun();
      const folder = await sandbox.folder();
      for (const moved of [kept, await poolOf("kept"), await poolOf("kept")]) {
        const bench = await restart(plugin, folder, { ...options, pools: [moved.options] }, searching);
        expect(await ask(moved.port)).toBe("web-1");
        expect(bench.status).toContain("1 server in 1 pool, with the servers from before the start");
      }
      await expect(ask(removed.port)).rejects.toThrow("ECONNREFUSED");
    });

    test.each([
      ["an earlier version", false],
      ["a removed instance", true],
    ])("a new address does not get the servers in the file of %s for another tag", async (_, isKnown) => {
      const { folder, options, poolOf, kept } = await afterFirstRun();
      await benches.pop()!.stop("removed");
      const moved = await poolOf("kept");
      const other = { ...options, pools: [{ ...moved.options, tag: "role=api" }] };
      const bench = await restart(plugin, isKnown ? folder : await sandbox.folder(), other, searching);
      await expect(ask(moved.port)).rejects.toThrow("ECONNREFUSED");
      expect([await ask(kept.port), bench.status]).toEqual(["web-1", expect.stringMatching(/^as before/)]);
    });

    test("a load balancer plugin keeps serving a pool from an earlier version's file if the pool is renamed", async () => {
      const { options, kept } = await afterFirstRun();
      const renamed = { ...options, pools: [{ ...kept.options, name: "shop" }] };
      const bench = await restart(plugin, await sandbox.folder(), renamed, searching);
      expect([await ask(kept.port), bench.status]).toEqual(["web-1", expect.stringMatching(/^as before/)]);
    });

    test("a load balancer plugin runs an earlier version's file unchanged if it came from a custom template", async () => {
      const { options, first, kept } = await afterFirstRun();
      await stopAll();
      writeFileSync(options.config, read(options.config).replace(/^# Written.*/, "# Our own template"));
      const bench = await restart(plugin, await sandbox.folder(), first, searching);
      expect([await ask(kept.port), bench.status]).toEqual(["web-1", expect.stringMatching(/^as before/)]);
    });

    test("a load balancer plugin refuses a broken template, but runs its last file after an agent restart", async () => {
      const { folder, first, kept } = await afterFirstRun();
      writeFileSync(join(folder, "template"), "{{unknown}}");
      const options = { ...first, template: join(folder, "template") };
      for (const cause of ["change", "addition"] as const)
        await expect(restart(plugin, folder, options, searching, cause)).rejects.toThrow('has no "unknown"');
      const bench = await restart(plugin, folder, options, searching, "restart");
      expect([await ask(kept.port), bench.problem]).toEqual(["web-1", expect.stringContaining('has no "unknown"')]);
    });

    test.each([
      ["its last good template", true],
      ["a good template", false],
    ])(
      "a load balancer plugin that waited with %s no longer says so if it fails after the join",
      async (_, isBroken) => {
        const { bench: before, folder, first } = await afterFirstRun();
        const options = { ...first, template: join(folder, "template") };
        writeFileSync(options.template, isBroken ? "{{unknown}}" : String(await before.action("template")));
        const bench = await restart(plugin, folder, options, searching, "restart");
        expect(bench.status).toContain("has not joined");
        writeFileSync(options.template, "{{other}}");
        bench.setMember(web);
        bench.setMember({ name: "self", isJoining: false });
        await bench.advance(1_000);
        await waitFor(() => expect(bench.problem).toContain('has no "other"'), { what: "the problem" });
        expect(bench.status).toBe("2 servers in 2 pools");
      },
    );

    test("a new load balancer plugin does not open the ports of a removed one with its name", async () => {
      const { folder, first, kept } = await afterFirstRun({ config: "" });
      await benches.pop()!.stop("removed");
      writeFileSync(join(folder, "template"), "{{unknown}}");
      const options = { ...first, template: join(folder, "template") };
      for (const cause of ["restart", "addition", "restart"] as const)
        await expect(restart(plugin, folder, options, searching, cause)).rejects.toThrow('has no "unknown"');
      await expect(ask(kept.port)).rejects.toThrow("ECONNREFUSED");
    });

    test("a load balancer plugin that serves with the file of a removed one goes on after a restart", async () => {
      const { folder, first, kept } = await afterFirstRun();
      await benches.pop()!.stop("removed");
      writeFileSync(join(folder, "template"), "nonsense;");
      const options = { ...first, template: join(folder, "template") };
      await restart(plugin, folder, options, searching);
      writeFileSync(options.template, "{{unknown}}");
      await restart(plugin, folder, options, searching, "restart");
      expect(await ask(kept.port)).toBe("web-1");
    });

    test("the file of a removed load balancer plugin is no fallback after a start that was aborted", async () => {
      const { folder, first } = await afterFirstRun();
      await benches.pop()!.stop("removed");
      writeFileSync(join(folder, "template"), "nonsense;");
      const options = { ...first, template: join(folder, "template") };
      const signal = AbortSignal.abort(new Error("stopped meanwhile"));
      const { start, ...declared } = plugin as Plugin;
      const aborted: Plugin = { ...declared, start: (context) => start({ ...context, signal }) };
      await expect(restart(aborted, folder, options, searching)).rejects.toThrow("stopped meanwhile");
      await expect(restart(plugin, folder, options, [web], "restart")).rejects.toThrow("nonsense");
    });

    test("a load balancer plugin that is enabled with its former options falls back on its file", async () => {
      const { bench, folder, first, kept } = await afterFirstRun();
      const options = { ...first, template: join(folder, "template") };
      writeFileSync(options.template, String(await bench.action("template")));
      await restart(plugin, folder, options, searching);
      await benches.pop()!.stop("removed");
      writeFileSync(options.template, "{{unknown}}");
      await restart(plugin, folder, options, searching, "restart");
      expect(await ask(kept.port)).toBe("web-1");
    });

    test("a load balancer plugin keeps its servers if it is disabled and enabled before the join", async () => {
      const { folder, first, kept } = await afterFirstRun({ config: "" });
      await benches.pop()!.stop("removed");
      await restart(plugin, folder, first, searching);
      expect(await ask(kept.port)).toBe("web-1");
    });

    test("the options of a removed load balancer plugin choose no servers for an earlier version's file", async () => {
      const { folder, options, kept } = await afterFirstRun();
      const api = await WebServer.start("api");
      sandbox.onClose(() => api.close());
      const members = [{ ...web, address: "127.0.0.1", tags: { role: "api", port: String(api.port) } }];
      const forApi = { ...options, ...kept.options, tag: "role=api" };
      const earlier = read(options.config);
      await restart(plugin, folder, forApi, members);
      await benches.pop()!.stop("removed");
      writeFileSync(options.config, earlier);
      const bench = await restart(plugin, folder, { ...forApi, bind: [`127.0.0.1:${api.port}`] }, members, "restart");
      await bench.advance(500);
      await waitFor(() => expect(bench.problem).toContain("Its servers do not follow"), { what: "the report" });
      expect(await ask(kept.port)).toBe("web-1");
    });

    test("an empty pool of an earlier version does not get the servers that are meant for a busy address", async () => {
      const { folder, options, kept } = await afterFirstRun();
      await restart(plugin, folder, { ...options, ...kept.options, tag: "role=none" }, [web]);
      const api = await WebServer.start("api");
      sandbox.onClose(() => api.close());
      const members = [{ ...web, address: "127.0.0.1", tags: { role: "api", port: String(api.port) } }];
      const moved = { ...options, name: "kept", tag: "role=api", bind: [`127.0.0.1:${api.port}`] };
      const bench = await restart(plugin, await sandbox.folder(), moved, members, "restart");
      await bench.advance(500);
      await waitFor(() => expect(bench.problem).toContain("Its servers do not follow"), { what: "the report" });
      expect(await ask(kept.port).catch(() => "")).not.toBe("api");
    });

    test("a load balancer that starts with two saved pools at one address serves, and reports them", async () => {
      const { options, kept, members } = await afterFirstRun({ config: "" });
      const both = { ...options, pools: [kept.options, { ...kept.options, name: "twin" }] };
      const bench = await restart(plugin, await sandbox.folder(), both, members, "restart");
      expect([await ask(kept.port), bench.problem]).toEqual(["web-1", expect.stringContaining("kept and twin both")]);
    });

    test("the notes of 0.4.0 give a load balancer the options and the file from before an unfinished change", async () => {
      const { folder, options, kept } = await afterFirstRun();
      const [moved, busy] = [await WebServer.start("moved"), await WebServer.start("busy")];
      sandbox.onClose(() => Promise.all([moved.close(), busy.close()]));
      await restart(plugin, folder, { ...options, ...kept.options }, [web]);
      await stopAll();
      const { config } = options;
      writeFileSync(join(folder, "pools.json"), JSON.stringify({ config, options: kept.options }));
      writeFileSync(join(folder, "unconfirmed.json"), JSON.stringify({ config, text: read(config) }));
      writeFileSync(config, read(config).replace(`:${kept.port}`, `:${busy.port}`));
      const members = [{ ...web, address: "127.0.0.1", tags: { role: "web", port: String(moved.port) } }];
      await restart(
        plugin,
        folder,
        { ...options, tag: "role=api", bind: [`127.0.0.1:${busy.port}`] },
        members,
        "restart",
      );
      expect([await ask(kept.port), existsSync(join(folder, "unconfirmed.json"))]).toEqual(["moved", false]);
    });

    test("a restarted load balancer plugin passes its former members to a custom template", async () => {
      const { bench, folder, options, first } = await afterFirstRun();
      const source = join(folder, "template");
      writeFileSync(source, `${await bench.action("template")}#{{#each alive}} {{word name}}{{/each}}\n`);
      await restart(plugin, folder, { ...first, template: source }, searching);
      expect(read(options.config)).toContain("# self web-1\n");
    });

    test("a load balancer plugin empties its pools if start_wait expires before the join", async () => {
      const { folder, options, first } = await afterFirstRun();
      const bench = await restart(plugin, folder, { ...first, start_wait: "2s" }, searching);
      expect(read(options.config)).toContain("web-1");
      await bench.advance(2_200);
      expect(read(options.config)).not.toContain("web-1");
    });
  });
}
