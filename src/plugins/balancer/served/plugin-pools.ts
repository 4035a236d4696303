/** Implements the public functions `watchService` and `serveBalancer` for one running plugin. */

import { formatEndpoint, parseEndpoint } from "../../../base/address.ts";
import { SerfError } from "../../../base/errors.ts";
import type { Plugin, PluginBalancer, PluginEnding, RunningPlugin, WatchedService } from "../../plugin.ts";
import { type BalancerDeps, type OfferedBalancer, ServedBalancer } from "./served-balancer.ts";
import { readServiceName, ServicePools } from "./service-pools.ts";

interface PluginPoolsDeps extends Omit<BalancerDeps, "pools"> {
  readonly plugin: Plugin;
}

export class PluginPools {
  /** Set when the plugin has started, if it has called `serveBalancer`. */
  served: ServedBalancer | undefined;
  private readonly deps: PluginPoolsDeps;
  private loading: Promise<ServicePools> | undefined;
  private offered: OfferedBalancer | undefined;
  private readonly started = Promise.withResolvers<void>();
  private hasStarted = false;

  constructor(deps: PluginPoolsDeps) {
    this.deps = deps;
  }

  async watchService(name: string): Promise<WatchedService> {
    const service = readServiceName(name);
    const watched = (await (await this.load()).watch([service]))[0]!;
    const { deps, started } = this;
    return {
      instances: watched.instances,
      onChange: (listener) =>
        watched.onChange(
          (instances) => void deps.scheduler.perform(() => started.promise.then(() => listener(instances))),
        ),
    };
  }

  serveBalancer(balancer: PluginBalancer): void {
    const { listen, servers, services, update } = Object(balancer) as Partial<PluginBalancer>;
    if (this.deps.plugin.balancer !== true) throw invalid("serveBalancer needs balancer: true in the declaration");
    if (this.offered !== undefined || this.hasStarted) throw invalid("call serveBalancer once, before start() returns");
    if (!Array.isArray(services) || services.length === 0) throw invalid("serveBalancer needs a list of services");
    const frontend = readListen(listen);
    if (typeof update !== "function" || typeof servers !== "function")
      throw invalid("serveBalancer needs the functions update and servers");
    this.offered = { balancer, frontend, services: [...new Set(services.map(readServiceName))] };
  }

  /** Call it with the result of the plugin's `start`. Rejects if the balancer cannot be served. */
  async start({ actions = {} }: RunningPlugin): Promise<void> {
    const { context, plugin, scheduler, show } = this.deps;
    this.hasStarted = true;
    this.started.resolve();
    // The `haproxy` and `nginx` plugins implement these two actions themselves, and do not call `serveBalancer`.
    const answersItself = Object.hasOwn(actions, "routes") || Object.hasOwn(actions, "reach");
    if (this.offered === undefined) {
      if (plugin.balancer === true && !answersItself)
        throw invalid("with balancer: true, call serveBalancer in start()");
      return;
    }
    if (answersItself) throw invalid("the agent answers the actions routes and reach of a balancer. Rename yours");
    const deps = { context, pools: await this.load(), scheduler, show };
    this.served = new ServedBalancer(this.offered, deps);
    await this.served.start();
  }

  async stop(ending: PluginEnding): Promise<void> {
    await this.served?.stop();
    await (await this.loading?.catch(() => undefined))?.stop(ending);
  }

  private load(): Promise<ServicePools> {
    this.loading ??= ServicePools.load(this.deps.context);
    return this.loading;
  }
}

/** Returns ":PORT" for all addresses of the machine, or "IP:PORT". Throws PLUGIN_INVALID. */
function readListen(listen: unknown): string {
  const endpoint = parseEndpoint(
    String(listen)
      .replace(/^\*?:/, "0.0.0.0:")
      .replace(/^localhost:/, "127.0.0.1:"),
  );
  if (!endpoint?.port) throw invalid(`listen must be :PORT or IP:PORT, is ${JSON.stringify(listen)}`);
  return ["0.0.0.0", "::"].includes(endpoint.address) ? `:${endpoint.port}` : formatEndpoint(endpoint);
}

function invalid(problem: string): SerfError {
  return new SerfError("PLUGIN_INVALID", problem);
}
