import type { PluginApi, RemoteApi } from "../plugin.ts";
import type { PluginLink } from "./link.ts";

/** Calls the functions of another plugin. Each call passes through the agent to that plugin's thread. */
export function remoteApi<A extends PluginApi>(link: PluginLink, plugin: string): RemoteApi<A> {
  const target: Record<string, unknown> = {};
  return new Proxy(target, {
    get(_, method) {
      // Without a `then`, `await` does not mistake the proxy for a promise.
      if (typeof method !== "string" || method === "then") return undefined;
      target[method] ??= (...args: unknown[]) => link.request("use", { plugin, method, args });
      return target[method];
    },
  }) as RemoteApi<A>;
}
