/** When the problem of a load balancer plugin ends. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { plugin as haproxy } from "../../src/plugins/haproxy/index.ts";
import { createPluginBench, type Plugin } from "../../src/plugins/index.ts";
import { plugin as nginx } from "../../src/plugins/nginx/index.ts";
import { plugin as template } from "../../src/plugins/template/index.ts";
import { requirePeer } from "../support/peers/peers.ts";
import { useSandbox } from "../support/sandbox.ts";
import { waitFor } from "../support/wait-for.ts";

const sandbox = useSandbox();

for (const name of ["haproxy", "nginx"] as const) {
  const plugin: unknown = { haproxy, nginx }[name];
  const program = requirePeer(name);

  test.skipIf(program === undefined)(
    `the problem of the ${name} plugin ends when the program has the change, however slow the disk is`,
    async () => {
      const folder = await sandbox.folder();
      const [config, source] = [join(folder, "config"), join(folder, "template")];
      const templates = await createPluginBench(template).start();
      onTestFinished(() => templates.stop());
      let release = () => {};
      const disk = new Promise<void>((resolve) => (release = resolve));
      const dataDirectory = async () => {
        if (existsSync(config) && readFileSync(config, "utf8").includes("127.0.0.77")) await disk;
        return folder;
      };
      const { start, ...declared } = plugin as Plugin;
      const benchWith = (options: object) =>
        createPluginBench(
          { ...declared, start: (context) => start({ ...context, dataDirectory }) },
          {
            fileOptions: { program, config, tag: "role=web", quiet: "20ms", ...options },
            time: "real",
            uses: { template: { render: (given) => templates.call("render", given) } },
          },
        );
      const bind = [`127.0.0.1:${await sandbox.port()}`];
      const first = await benchWith({ bind }).start();
      const text = String(await first.action("template"));
      await first.stop();
      writeFileSync(source, text);
      const bench = await benchWith({ bind, template: source }).start();
      onTestFinished(async () => {
        release();
        await bench.stop();
      });

      writeFileSync(source, `${text}\nnonsense;\n`);
      bench.setMember({ name: "web-1", address: "127.0.0.77", tags: { role: "web" } });
      await waitFor(() => expect(bench.problem).toContain("nonsense"), { what: "the problem" });
      writeFileSync(source, text);
      await waitFor(() => bench.problem === undefined, { what: "no problem" });
      expect(bench.status).toContain("1 server in 1 pool");
    },
  );
}
