/** The configuration of a plugin instance, as its file holds it. */

import type { KeyedOptions } from "../base/options/keyed-options.ts";

export interface InstanceConfig {
  /** The name of the plugin instance, which is also the name of its file without ".json". */
  readonly name: string;
  readonly plugin: string;
  readonly origin: InstanceOrigin;
  readonly enabled: boolean;
  readonly options: KeyedOptions;
}

export type InstanceOrigin =
  | { readonly kind: "built-in" }
  | { readonly kind: "folder"; readonly folder: string }
  | { readonly kind: "package"; readonly package: string };

/** Returns the configuration of a built-in plugin with default options. */
export function builtInConfig(plugin: string): InstanceConfig {
  return { name: plugin, plugin, origin: { kind: "built-in" }, enabled: true, options: {} };
}

/** Describes the origin for lists: a path, a package name, or an empty string for a built-in plugin. */
export function describeOrigin(origin: InstanceOrigin): string {
  switch (origin.kind) {
    case "built-in":
      return "";
    case "folder":
      return origin.folder;
    case "package":
      return origin.package;
  }
}
