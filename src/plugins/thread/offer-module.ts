import Module, { createRequire, register } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const moduleName = "serf-ts/plugins";

/**
 * Makes `import "serf-ts/plugins"` work in a plugin that has no serf-ts in its node_modules, by supplying the module of
 * this installation. A plugin that has its own serf-ts uses that.
 */
export function offerPluginModule(pluginFolder: string): void {
  // `npm run build` puts the bundle of "serf-ts/plugins" into the same folder as the bundle with this code.
  const path = join(import.meta.dirname, "serf-plugins.cjs");
  const { Bun: bun } = globalThis as { readonly Bun?: BunRuntime };
  if (bun === undefined) offerInNode(path);
  else offerInBun(bun, path, pluginFolder);
}

function offerInNode(path: string): void {
  const hook = `export async function resolve(specifier, context, next) {
    if (specifier !== ${JSON.stringify(moduleName)}) return next(specifier, context);
    try {
      return await next(specifier, context);
    } catch {
      return { url: ${JSON.stringify(pathToFileURL(path).href)}, format: "commonjs", shortCircuit: true };
    }
  }`;
  register(`data:text/javascript,${encodeURIComponent(hook)}`);
  const internals = Module as unknown as { _resolveFilename(request: string, ...rest: unknown[]): string };
  const resolve = internals._resolveFilename;
  internals._resolveFilename = (request, ...rest) => {
    try {
      return resolve.call(Module, request, ...rest);
    } catch (error) {
      if (request === moduleName) return path;
      throw error;
    }
  };
}

/** The functions of Bun that are used here. Bun runs the standalone executable, and ignores Node's module hooks. */
interface BunRuntime {
  resolveSync(specifier: string, folder: string): string;
  plugin(plugin: { readonly name: string; setup(build: BunBuild): void }): void;
}

interface BunBuild {
  /** Defines a virtual module. It takes precedence over every installed module of that name. */
  module(name: string, load: () => { readonly exports: unknown; readonly loader: "object" }): void;
}

function offerInBun(bun: BunRuntime, path: string, pluginFolder: string): void {
  try {
    bun.resolveSync(moduleName, pluginFolder);
  } catch {
    const exports: unknown = createRequire(path)(path);
    bun.plugin({
      name: moduleName,
      setup: (build) => build.module(moduleName, () => ({ exports, loader: "object" })),
    });
  }
}
