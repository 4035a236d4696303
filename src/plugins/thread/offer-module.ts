import { createRequire, registerHooks } from "node:module";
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

function offerInNode(paths: Paths): void {
  const urls = new Map(Object.entries(paths).map(([name, path]) => [name, pathToFileURL(path).href]));
  registerHooks({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context);
      } catch (error) {
        const url = urls.get(specifier);
        if (url === undefined) throw error;
        return { url, shortCircuit: true };
      }
    },
  });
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
