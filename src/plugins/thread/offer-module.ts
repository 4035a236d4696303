import Module, { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** `npm run build` puts these bundles into the same folder as the bundle with this code. */
const bundles = { "serf-ts/plugins": "serf-plugins.cjs", "serf-ts/client": "serf-client.cjs" };
/** An agent from the npm package also has these modules. */
const libraries = ["", "/agent", "/memberlist", "/simulator", "/testing"];

type Paths = Readonly<Record<string, string>>;

/**
 * Makes imports of serf-ts work in a plugin that has none in its node_modules, by supplying the modules of this
 * installation. A plugin that has its own serf-ts uses that.
 */
export function offerModules(pluginFolder: string): void {
  const inDist = (path: string) => join(import.meta.dirname, path);
  const paths = Object.fromEntries(Object.entries(bundles).map(([name, file]) => [name, inDist(file)]));
  const { Bun: bun } = globalThis as { readonly Bun?: BunRuntime };
  if (bun !== undefined) offerInBun(bun, paths, pluginFolder);
  else
    offerInNode({
      ...paths,
      ...Object.fromEntries(libraries.map((one) => [`serf-ts${one}`, inDist(`${one}/index.js`)])),
    });
}

/** The parts of `node:module` that the types of Node 20 lack. */
interface ModuleInternals {
  _resolveFilename(request: string, ...rest: unknown[]): string;
  /** Since Node 22.15. Node 26 warns of `register`, which this replaces. */
  registerHooks?(hooks: {
    resolve(specifier: string, context: object, next: (specifier: string, context: object) => object): object;
  }): void;
}

function offerInNode(paths: Paths): void {
  const internals = Module as unknown as ModuleInternals;
  const urls = new Map(Object.entries(paths).map(([name, path]) => [name, pathToFileURL(path).href]));
  if (internals.registerHooks === undefined)
    Module.register(`data:text/javascript,${encodeURIComponent(hookFor(urls))}`);
  else
    internals.registerHooks({
      resolve(specifier, context, next) {
        try {
          return next(specifier, context);
        } catch (error) {
          if (!urls.has(specifier)) throw error;
          return { url: urls.get(specifier), shortCircuit: true };
        }
      },
    });
  const resolve = internals._resolveFilename;
  internals._resolveFilename = (request, ...rest) => {
    try {
      return resolve.call(Module, request, ...rest);
    } catch (error) {
      if (urls.has(request)) return paths[request]!;
      throw error;
    }
  };
}

/** Returns the source of a hook for `register`, which runs in a thread of its own. */
function hookFor(urls: ReadonlyMap<string, string>): string {
  return `const urls = new Map(${JSON.stringify([...urls])});
    export async function resolve(specifier, context, next) {
      if (!urls.has(specifier)) return next(specifier, context);
      try {
        return await next(specifier, context);
      } catch {
        return { url: urls.get(specifier), shortCircuit: true };
      }
    }`;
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

function offerInBun(bun: BunRuntime, paths: Paths, pluginFolder: string): void {
  for (const [name, path] of Object.entries(paths)) {
    try {
      bun.resolveSync(name, pluginFolder);
    } catch {
      const load = () => ({ exports: createRequire(path)(path), loader: "object" }) as const;
      bun.plugin({ name, setup: (build) => build.module(name, load) });
    }
  }
}
