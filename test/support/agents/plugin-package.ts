/** npm packages of plugins, as `npm pack` makes them, and a registry for them on loopback. */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import type { Sandbox } from "../sandbox.ts";

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly [key: string]: unknown;
}

/** Resolves to the path of the tarball. All tarballs have the same file name. */
export async function pack(sandbox: Sandbox, manifest: Manifest, files: Record<string, string>): Promise<string> {
  const folder = await sandbox.folder();
  for (const [name, text] of Object.entries({ "package.json": JSON.stringify(manifest), ...files })) {
    mkdirSync(dirname(join(folder, "package", name)), { recursive: true });
    writeFileSync(join(folder, "package", name), text);
  }
  execFileSync("tar", ["-czf", "plugin.tgz", "package"], { cwd: folder });
  return join(folder, "plugin.tgz");
}

/** The plugin "pool" shows its version, its option and its first version, which it keeps in its data. `code` is line 6. */
export function packPool(sandbox: Sandbox, version: string, code = "", more: object = {}): Promise<string> {
  const source = `import { appendFileSync, readFileSync } from "node:fs";
import { definePlugin, text } from "serf-ts/plugins";
const options = { word: { type: text(), default: "", doc: "" } };
export const plugin = definePlugin({ name: "pool", description: "", options, async start(context) {
  const file = (await context.dataDirectory()) + "/versions";
  ${code}
  appendFileSync(file, "${version}\\n");
  context.setStatus("${version} " + context.options.word + " since " + readFileSync(file, "utf8").split("\\n")[0]);
  return {};
} });`;
  return pack(sandbox, { name: "serf-ts-plugin-pool", version, type: "module", ...more }, { "index.js": source });
}

export async function startRegistry(sandbox: Sandbox) {
  const origin = `http://127.0.0.1:${await sandbox.port()}`;
  const served = new Map<string, Buffer | string>();
  const versions = new Map<string, object>();
  const asked: string[] = [];
  const server = createServer(({ url = "" }, response) => {
    asked.push(url);
    response
      .writeHead(served.has(url) ? 200 : 404, { "Cache-Control": served.has(url) ? "public, max-age=300" : "no-store" })
      .end(served.get(url));
  });
  await once(server.listen(Number(new URL(origin).port), "127.0.0.1"), "listening");
  sandbox.onClose(async () => server.close().closeAllConnections());
  const publish = (tarball: string) => {
    const manifest: Manifest = JSON.parse(String(execFileSync("tar", ["-xzOf", tarball, "package/package.json"])));
    // Like `npm publish`, this leaves a "v" only in the tarball.
    const [name, version] = [manifest.name, manifest.version.replace(/^v/, "")];
    const [content, path] = [readFileSync(tarball), `/${name}/-/${name}-${version}.tgz`];
    const dist = {
      tarball: origin + path,
      integrity: `sha512-${createHash("sha512").update(content).digest("base64")}`,
    };
    versions.set(name, { ...versions.get(name), [version]: { ...manifest, version, dist } });
    served.set(path, content);
    served.set(`/${name}`, JSON.stringify({ name, "dist-tags": { latest: version }, versions: versions.get(name) }));
  };
  /** Makes an agent's npm use only this registry. */
  const env = {
    npm_config_registry: origin,
    npm_config_cache: await sandbox.folder(),
    npm_config_update_notifier: "false",
    npm_config_omit_lockfile_registry_resolved: "false",
    npm_config_noproxy: "127.0.0.1",
  };
  return { asked, env, publish };
}
