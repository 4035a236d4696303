/** The pools of the services that a plugin follows. They have the same servers as the pools of `haproxy`. */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as v from "valibot";
import { isServiceName } from "../../../base/cluster/services.ts";
import { SerfError } from "../../../base/errors.ts";
import { resolveOptions } from "../../../base/options/options.ts";
import { instancesOf } from "../../../services/instances.ts";
import { SilentMembers } from "../../../services/view/silent-members.ts";
import { readPluginState, type StateFolder, savePluginState } from "../../files/plugin-state.ts";
import { KnownMembers, saveTimes } from "../../members/known-members.ts";
import type { PluginContext, PluginEnding, PluginMember, PoolInstance, WatchedService } from "../../plugin.ts";
import { firstCheckMsMax, LastResortServers } from "../last-servers.ts";
import { buildPoolsModel, type ExtraServers, type PoolOptions, type PoolsModel, poolOptions } from "../pool-model.ts";

/** The folder for the saved members. The rest of the data directory belongs to the plugin. */
const folderName = "serf-members";
/**
 * This file lists the services that have a server on this node, and is deleted when the plugin stops. After a crash of
 * the agent, it tells the next start which pools must wait for the `docker` plugin to report their containers again.
 */
const localServicesFileName = "own-services.json";

type Listener = Parameters<WatchedService["onChange"]>[0];

interface FollowedService {
  readonly pool: PoolOptions;
  readonly listeners: Set<Listener>;
  /** The instances that the listeners have got last. */
  lastNotified: readonly PoolInstance[];
}

export class ServicePools {
  readonly known: KnownMembers;
  private readonly context: PluginContext;
  private readonly silentMembers: SilentMembers;
  private readonly lastResortServers: LastResortServers;
  private readonly followed = new Map<string, FollowedService>();
  private readonly saveLater: () => void;
  private readonly folder: StateFolder;
  private readonly localServicesBeforeStart: readonly string[];
  private readonly startMs = performance.now();

  static async load(context: PluginContext): Promise<ServicePools> {
    const dataDirectory = async () => {
      const folder = join(await context.dataDirectory(), folderName);
      await mkdir(folder, { recursive: true, mode: 0o700 });
      return folder;
    };
    const known = await KnownMembers.load({ ...context, dataDirectory }, undefined);
    await known.readInstances();
    const folder = { dataDirectory, logger: context.logger };
    return new ServicePools(
      context,
      known,
      folder,
      await readPluginState(folder, localServicesFileName, v.array(v.string())),
    );
  }

  private constructor(
    context: PluginContext,
    known: KnownMembers,
    folder: StateFolder,
    localServicesBeforeStart: readonly string[] = [],
  ) {
    this.folder = folder;
    this.localServicesBeforeStart = localServicesBeforeStart;
    this.context = context;
    this.known = known;
    this.lastResortServers = new LastResortServers(known, () => false);
    this.silentMembers = new SilentMembers({ ...context, options: { keepSilent: true } }, known, (member) =>
      this.buildModelFrom([member]).pools.flatMap(({ name, servers }) =>
        servers.map((server) => [name, server] as const),
      ),
    );
    this.saveLater = context.scheduler.debounce(() => this.save(), saveTimes);
    known.followsTag = (key) => key === poolOptions.weightTag.default;
    known.onChange(() => this.notifyListeners());
    this.silentMembers.onChange(() => this.notifyListeners());
  }

  /** A remark for the plugin's status if the pools keep saved or failed members. Otherwise empty. */
  get note(): string {
    return this.silentMembers.note || this.known.note;
  }

  /**
   * Follows these services. Resolves when their lists of instances are complete enough to give to a balancer. The names
   * must come from `readServiceName`.
   */
  async watch(services: readonly string[]): Promise<WatchedService[]> {
    const { context, followed, known } = this;
    const added = services.filter((service) => !followed.has(service));
    for (const service of added) {
      const pool = { ...resolveOptions(poolOptions, {}), name: service, service };
      followed.set(service, { pool, listeners: new Set(), lastNotified: [] });
    }
    await this.silentMembers.waitForTests();
    // The time limit counts from the plugin's start, and not from this call. Otherwise a plugin that watches three
    // services whose containers have vanished would wait three times.
    const wasOwn = (service: string) =>
      this.localServicesBeforeStart.includes(service) && performance.now() - this.startMs < firstCheckMsMax;
    const isOwn = (service: string) =>
      wasOwn(service) || instancesOf(known.self().inPools ?? known.self(), service).length > 0;
    const ownPools = () => this.buildModel(services).pools.filter(({ service }) => isOwn(service));
    if (context.pools.cause === "restart")
      await this.lastResortServers.awaitFirstChecks(known.path, ownPools, context.signal);
    for (const service of added) followed.get(service)!.lastNotified = this.listInstances(service);
    this.saveLater();
    return services.map((service) => this.createWatchedService(service));
  }

  /** Returns a pool for each service, which is also the pool's name. */
  buildModel(services: readonly string[]): PoolsModel {
    const extraServers = {
      failOpen: (pool: string) => this.silentMembers.failOpenIn(pool),
      lastResort: this.lastResortServers.ownMemberWhileLeaving(),
    };
    return this.buildModelFrom(this.known.list(), services, extraServers);
  }

  buildModelFrom(
    members: readonly PluginMember[],
    services: readonly string[] = [...this.followed.keys()],
    extraServers?: ExtraServers,
  ): PoolsModel {
    const pools = services.map((service) => this.followed.get(service)!.pool);
    return buildPoolsModel(members, pools, () => "", extraServers);
  }

  async stop(ending: PluginEnding): Promise<void> {
    await Promise.all([this.known.stop(ending), savePluginState(this.folder, localServicesFileName, undefined)]);
  }

  private async save(): Promise<void> {
    const { name } = this.known.self();
    const own = [...this.followed].flatMap(([service, { lastNotified }]) =>
      lastNotified.some(({ node }) => node === name) ? service : [],
    );
    await Promise.all([
      this.known.save(),
      savePluginState(this.folder, localServicesFileName, own.length > 0 ? own : undefined),
    ]);
  }

  private createWatchedService(service: string): WatchedService {
    const { listeners } = this.followed.get(service)!;
    return {
      instances: () => this.listInstances(service),
      onChange: (listener) => {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      },
    };
  }

  /** Omits instances with the weight 0. A balancer that ignores weights would otherwise send them requests. */
  private listInstances(service: string): PoolInstance[] {
    return this.buildModel([service]).pools[0]!.servers.flatMap(
      ({ address, endpoint, id, member, port, tags, weight }) =>
        weight > 0 ? { service, node: member.name, id: id!, address, port, endpoint, weight, tags: tags! } : [],
    );
  }

  private notifyListeners(): void {
    this.saveLater();
    for (const [service, one] of this.followed) {
      const instances = this.listInstances(service);
      if (isDeepStrictEqual(instances, one.lastNotified)) continue;
      one.lastNotified = instances;
      for (const listener of [...one.listeners]) listener([...instances]);
    }
  }
}

/** Returns the name in lower case. Throws PLUGIN_INVALID. */
export function readServiceName(given: unknown): string {
  if (typeof given === "string" && isServiceName(given.toLowerCase())) return given.toLowerCase();
  throw new SerfError("PLUGIN_INVALID", `${JSON.stringify(given)} is not the name of a service, such as "shop"`);
}
