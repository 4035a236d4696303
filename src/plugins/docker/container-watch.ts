/** Follows the labelled containers. The engine's list is the truth, and an event is a reason to read it. */

import { messageOf } from "../../base/errors.ts";
import type { PluginScheduler } from "../plugin.ts";
import { forEachLimited } from "../system.ts";
import { stateOf } from "./container.ts";
import { Crashes } from "./crashes.ts";
import type { Container, Engine, EngineEvent } from "./engine.ts";
import { isLabelled } from "./labels.ts";
import { runsInContainer } from "./main-process.ts";

const tickMs = 1_000;
/** The interval at which the containers' processes are looked for, while the engine is away. */
const processesMs = 100;
const ticksPerList = 5;
const ticksPerInspection = 30;
const inspectionsAtOnce = 4;
const changes = /^(start|restart|kill|died?|stop|destroy|(un)?pause|rename|health_status|(dis)?connect)\b/;

interface Known {
  readonly name: string;
  readonly container: Container | undefined;
  /** Why the last inspection has failed. `container` is then from an earlier one. */
  readonly failure?: string;
  /** The agent could see its process at the last inspection. */
  readonly isVisible?: boolean;
}

export class ContainerWatch {
  /** Why the last reading has failed. */
  problem: string | undefined;
  private readonly engine: Engine;
  private readonly scheduler: PluginScheduler;
  private readonly changed: () => Promise<void>;
  private readonly readSoon: () => void;
  private known: ReadonlyMap<string, Known> | undefined;
  private listedMs = 0;
  /** The IDs of the containers that need no new inspection. */
  private readonly current = new Set<string>();
  private readonly signals = new Map<string, Map<number, number>>();
  private readonly crashes = new Crashes();
  private events = { destroyed: true };
  private followsProcesses = false;
  private reading = Promise.resolve();
  private nextReading: Promise<void> | undefined;

  constructor(engine: Engine, scheduler: PluginScheduler, changed: () => Promise<void>) {
    this.engine = engine;
    this.scheduler = scheduler;
    this.changed = changed;
    this.readSoon = scheduler.debounce(() => this.read(), { quietMs: 10, waitMaxMs: 50 });
    let ticks = 0;
    scheduler.every(tickMs, async () => {
      // Podman has no event for the beginning of a stop. Only its list shows it.
      const isUrgent = this.events.destroyed || this.problem || (engine.isPodman && this.known?.size);
      if (++ticks % ticksPerInspection === 0) await this.readAll();
      else if (isUrgent || ticks % ticksPerList === 0) await this.read();
    });
  }

  /** Oldest first. Undefined until the engine has answered once. */
  get containers() {
    if (this.known === undefined) return undefined;
    return [...this.known]
      .map(([id, one]) => ({
        ...one,
        id,
        isCrashing: this.crashes.isCrashing(id, Date.now()),
        state: one.container ? stateOf(one.container, this.signals.get(id), this.listedMs) : "unknown",
      }))
      .sort((a, b) => (a.container?.Created ?? 0) - (b.container?.Created ?? 0) || (a.name < b.name ? -1 : 1));
  }

  readAll(): Promise<void> {
    this.current.clear();
    return this.read();
  }

  /** Resolves after a reading that began after the call. */
  private read(): Promise<void> {
    this.nextReading ??= this.reading.then(async () => {
      this.nextReading = undefined;
      try {
        await this.readEngine();
        this.problem = undefined;
      } catch (error) {
        this.current.clear();
        this.problem = this.engine.explain(error);
      }
      await this.changed();
    });
    this.reading = this.nextReading;
    return this.reading;
  }

  private async readEngine(): Promise<void> {
    // The subscription comes first, so that no container can start unseen.
    if (this.events.destroyed) {
      if (!this.followsProcesses) this.followProcesses();
      this.events = await this.engine.subscribe((event) => this.receive(event));
      this.current.clear();
    }
    const listedMs = Date.now();
    const labelled = (await this.engine.list()).filter(({ Labels }) => isLabelled(Labels));
    const known = new Map<string, Known>();
    await forEachLimited(labelled, inspectionsAtOnce, async ({ Id, Names }) => {
      // Links add names such as "/other/alias".
      const one = await this.inspect(Id, Names.find((name) => name.lastIndexOf("/") === 0)?.slice(1) ?? Id);
      if (one.container || one.failure) known.set(Id, one);
    });
    this.known = known;
    this.listedMs = listedMs;
    for (const ids of [this.current, this.signals]) for (const id of ids.keys()) if (!known.has(id)) ids.delete(id);
  }

  /**
   * While the engine is away, forgets the containers whose processes have ended. A Docker that starts again gives their
   * ports to others, before it answers.
   */
  private followProcesses(): void {
    const ended = [...(this.known ?? [])].filter(
      ([id, { container, isVisible }]) => isVisible && !runsInContainer(container!.State.Pid, id),
    );
    if (ended.length > 0) {
      this.known = new Map([...this.known!].filter(([id]) => !ended.some(([other]) => other === id)));
      this.scheduler.after(0, this.changed);
    }
    const isAway = this.events.destroyed || this.problem !== undefined;
    this.followsProcesses = isAway && [...(this.known?.values() ?? [])].some(({ isVisible }) => isVisible);
    if (this.followsProcesses) this.scheduler.after(processesMs, () => this.followProcesses());
  }

  private async inspect(id: string, name: string): Promise<Known> {
    const before = this.known?.get(id);
    // The events of another container can change the ports of one that uses its network.
    const isIndependent = !before?.container?.HostConfig.NetworkMode.startsWith("container:");
    if (before && isIndependent && this.current.has(id)) return { ...before, name };
    this.current.add(id);
    try {
      const container = await this.engine.inspect(id);
      const was = before?.container?.State;
      const is = container?.State;
      // After a restart with live-restore, newer Dockers restart the health check too (moby#47051).
      if (is?.Health.Status === "starting" && was?.StartedAt === is.StartedAt && was.Health.Status)
        is.Health = was.Health;
      this.crashes.record(id, container?.RestartCount ?? 0, Date.now());
      return { name, container, isVisible: container !== undefined && runsInContainer(container.State.Pid, id) };
    } catch (error) {
      // If the whole engine has failed, so has the reading.
      await this.engine.ping();
      return {
        ...before,
        name,
        container: before?.container,
        failure: `the engine cannot inspect it: ${messageOf(error)}`,
      };
    }
  }

  private receive({ Action, Actor: { ID, Attributes }, timeNano }: EngineEvent): void {
    if (!changes.test(Action)) return;
    const id = Action.endsWith("connect") ? (Attributes["container"] ?? ID) : ID;
    const signal = Number(Attributes["signal"]);
    if (Action === "kill" && signal > 0) {
      this.signals.set(id, (this.signals.get(id) ?? new Map()).set(signal, timeNano / 1e6));
      // A reading can be slow, and an engine that shuts down answers none.
      this.scheduler.after(0, this.changed);
    }
    const readAgain = (): void => {
      this.current.delete(id);
      this.readSoon();
    };
    readAgain();
    // Podman can send an event before it has saved the new state.
    if (this.engine.isPodman) this.scheduler.after(tickMs, readAgain);
  }
}
