import type { Endpoint } from "../base/address.ts";
import type { Host, Random, Resolver, Timer, Timers } from "../base/host.ts";
import type { Network } from "./network.ts";
import { RecordingLogger, RecordingMetrics } from "./recorder.ts";
import { type Schedule, ScheduledEvent } from "./schedule.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";
import { SimulatedProcess } from "./simulated-process.ts";
import { type ProcessorCosts, SimulatedProcessor } from "./simulated-processor.ts";
import { SimulatedStorage } from "./simulated-storage.ts";
import { SimulatedTransport } from "./simulated-transport.ts";

export interface SimulatedHostOptions {
  readonly name: string;
  readonly bound: Endpoint;
  readonly network: Network<SimulatedTransport>;
  readonly random: Random;
  /** The random source for faults. It is separate, so that faults do not change the random numbers of the protocol. */
  readonly faultRandom: Random;
  readonly disk: SimulatedDisk;
  readonly logLinesMax: number;
  readonly costs: ProcessorCosts;
}

/** The host of one simulated process. */
export class SimulatedHost implements Host {
  /** The name in reports. */
  readonly name: string;
  address: string;
  port: number;
  readonly clock: SimulatedClock;
  readonly timers: Timers;
  readonly random: Random;
  readonly transport: SimulatedTransport;
  readonly resolver: Resolver;
  /** The disk of the machine. The next process at this address uses the same disk. */
  readonly disk: SimulatedDisk;
  readonly storage: SimulatedStorage;
  readonly logger: RecordingLogger;
  readonly metrics: RecordingMetrics;
  readonly process: SimulatedProcess;
  private readonly network: Network<SimulatedTransport>;
  private resumed = Number.NEGATIVE_INFINITY;

  constructor({ name, bound, network, random, faultRandom, disk, logLinesMax, costs }: SimulatedHostOptions) {
    const { schedule } = network;
    this.name = name;
    this.address = bound.address;
    this.port = bound.port;
    this.network = network;
    this.clock = new SimulatedClock(schedule);
    const processor = new SimulatedProcessor(schedule, this.clock, costs, () => this.process.catchUp());
    this.process = new SimulatedProcess(faultRandom, processor);
    const { process, clock } = this;
    this.timers = {
      after: (delayMs, fire) => schedule.add(new SimulatedTimer(process, schedule, fire), clock.trueMs(delayMs)),
    };
    this.random = random;
    this.transport = new SimulatedTransport(bound, network, process, clock);
    this.resolver = {
      resolve: (hostName, done) => {
        const addresses = network.names.get(hostName);
        const answer = addresses === undefined ? { error: `lookup ${hostName}: no such host` } : { addresses };
        this.timers.after(network.links.latencyMs(bound.address, ""), () => done(answer));
      },
      resolveService: (service, done) => {
        const endpoints = network.services.get(service);
        const answer = endpoints === undefined ? { error: `lookup ${service}: no such service` } : { endpoints };
        this.timers.after(network.links.latencyMs(bound.address, ""), () => done(answer));
      },
    };
    this.disk = disk;
    this.storage = new SimulatedStorage(disk, this.timers);
    this.logger = new RecordingLogger(clock, logLinesMax);
    this.metrics = new RecordingMetrics(logLinesMax === 0);
  }

  get isCrashed(): boolean {
    return this.process.isDead;
  }

  get isPaused(): boolean {
    return this.process.isPaused;
  }

  /**
   * The time at which the process last continued after a pause or a wait for its processor, by its own clock.
   * Negative infinity if it never had to wait.
   */
  get resumedMs(): number {
    return Math.max(this.resumed, this.process.processor.busyUntilMs);
  }

  /**
   * Kills the process. Its timers stop, its port becomes free, and its kernel closes its streams without sending the
   * remaining data. Unfinished writes can be partly on the disk. See `SimulatedDisk`.
   */
  crash(): void {
    this.process.die();
    this.storage.crash();
    this.transport.close();
  }

  /** Like `crash`, but the machine also loses power: it stops answering, and data that was not synced is lost. */
  losePower(): void {
    this.process.die();
    this.storage.crash();
    this.transport.closeSilently();
    this.network.cutPower(this.address);
    this.disk.losePower();
  }

  /** Gives the machine another address while the process runs. */
  move(to: Endpoint): void {
    this.address = to.address;
    this.port = to.port;
    this.transport.move(to);
  }

  /** Suspends the process, as SIGSTOP or swapping does. The kernel still accepts connections and buffers data. */
  pause(): void {
    this.process.pause();
  }

  /** Stops messages but not timers. See `SimulatedProcess.stall`. */
  stall(): void {
    this.process.stall();
  }

  /** Ends a pause or a stall. The process then handles everything that arrived in the meantime. */
  resume(): void {
    if (this.process.isPaused) this.resumed = this.clock.monotonicMs();
    this.process.resume();
  }
}

class SimulatedTimer extends ScheduledEvent implements Timer {
  private readonly process: SimulatedProcess;
  private readonly schedule: Schedule;
  private readonly action: () => void;
  private cancelled = false;

  constructor(process: SimulatedProcess, schedule: Schedule, action: () => void) {
    super();
    this.process = process;
    this.schedule = schedule;
    this.action = action;
  }

  fire(): void {
    if (this.cancelled) return;
    if (!this.process.begins("timer")) {
      this.process.hold("timer", () => this.fire());
      return;
    }
    this.action();
    this.process.ended("timer");
  }

  cancel(): void {
    this.cancelled = true;
    this.schedule.cancel(this);
  }
}
