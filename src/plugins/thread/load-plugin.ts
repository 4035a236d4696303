import { dirname } from "node:path";
import { pathToFileURL } from "node:url";
import { SerfError } from "../../base/errors.ts";
import { builtInPlugins } from "../built-in/index.ts";
import type { Plugin } from "../plugin.ts";
import { checkDeclaration } from "../runtime/declaration.ts";
import { system } from "../system.ts";
import { describeWithPlace } from "./error-place.ts";
import type { PluginSource } from "./messages.ts";
import { offerModules } from "./offer-module.ts";

/** Imports the module of a plugin. Throws PLUGIN_UNKNOWN or PLUGIN_INVALID. */
export async function loadPlugin(source: PluginSource): Promise<Plugin> {
  if (source.kind === "file") return checkDeclaration(await importPlugin(source.path));
  const builtIn = Object.hasOwn(builtInPlugins, source.name) ? builtInPlugins[source.name] : undefined;
  if (builtIn === undefined) throw new SerfError("PLUGIN_UNKNOWN", `there is no plugin "${source.name}"`);
  if (builtIn.needsUnix && !system.isUnix)
    throw new SerfError(
      "PLUGIN_INVALID",
      `${source.name} needs signals, which Windows lacks. Run it in WSL or a container`,
    );
  return checkDeclaration((await builtIn.load()).plugin);
}

async function importPlugin(path: string): Promise<unknown> {
  offerModules(dirname(path));
  let loaded: unknown;
  try {
    loaded = await import(pathToFileURL(path).href);
  } catch (error) {
    throw new SerfError("PLUGIN_INVALID", `cannot load ${path}: ${describeWithPlace(error)}`, { cause: error });
  }
  // The exports of a CommonJS module may only be available as `default`, and compilers add another `default`.
  const { default: whole } = Object(loaded);
  const levels = [loaded, whole, whole?.default].map((one) => Object(one));
  return (
    levels.find(({ plugin }) => plugin !== undefined)?.plugin ??
    levels.slice(1).find(({ start }) => start !== undefined)
  );
}
