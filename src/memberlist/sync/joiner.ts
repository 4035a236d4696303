import type { Endpoint } from "../../base/address.ts";
import type { Timer } from "../../base/host.ts";
import type { Deps } from "../deps.ts";
import { lookUpJoinAddress } from "./join-lookup.ts";
import type { PushPull } from "./push-pull.ts";
import type { AnswerMerge } from "./state-merger.ts";

/** The next address is tried after this time, even if this one has not answered: its machine may be off. */
const patienceMs = 500;

/** An address that a join did not reach. */
export interface JoinFailure {
  /** As it was given. */
  readonly address: string;
  /** One line, in the words of HashiCorp's memberlist. */
  readonly reason: string;
}

/** The result of a join. */
export interface JoinResult {
  /** The number of nodes that were reached. One is enough. A name with several addresses counts for each. */
  readonly joined: number;
  /** True if an address led back to this node. It counts neither as joined nor as a failure. */
  readonly reachedSelf?: boolean;
  readonly failures: readonly JoinFailure[];
}

export interface JoinerDeps extends Deps {
  readonly pushPull: PushPull;
}

/** Joins a cluster by a push/pull with each address of a list, one after the other. */
export class Joiner {
  private readonly deps: JoinerDeps;
  private readonly attempts = new Set<JoinAttempt>();

  constructor(deps: JoinerDeps) {
    this.deps = deps;
  }

  /** `done` is called once; synchronously only for an empty list. */
  join(addresses: readonly string[], done: (result: JoinResult) => void, mergeAnswer?: AnswerMerge): void {
    const attempt = new JoinAttempt({ ...this.deps, mergeAnswer }, addresses, (result) => {
      this.attempts.delete(attempt);
      done(result);
    });
    this.attempts.add(attempt);
    attempt.proceed();
  }

  /** Ends all joins. Addresses that were not reached yet count as failures. */
  stop(): void {
    for (const attempt of [...this.attempts]) attempt.stop();
  }
}

/** The lookup of an address, or the exchange with one of its endpoints. */
interface Step {
  /** The place of the address in the list. */
  readonly index: number;
  readonly address: string;
  readonly target?: { readonly endpoint: Endpoint; readonly nodeName: string };
}

interface AttemptDeps extends JoinerDeps {
  readonly mergeAnswer: AnswerMerge | undefined;
}

class JoinAttempt {
  private readonly deps: AttemptDeps;
  private readonly done: (result: JoinResult) => void;
  private readonly waiting: Step[];
  private readonly running = new Set<Step>();
  private readonly failures: (Step & JoinFailure)[] = [];
  private joined = 0;
  private reachedSelf = false;
  private timer: Timer | undefined;

  constructor(deps: AttemptDeps, addresses: readonly string[], done: (result: JoinResult) => void) {
    this.deps = deps;
    this.waiting = addresses.map((address, index) => ({ address, index }));
    this.done = done;
  }

  proceed(): void {
    this.timer?.cancel();
    const step = this.waiting.shift();
    if (step === undefined) {
      if (this.running.size === 0) this.conclude();
      return;
    }
    this.running.add(step);
    if (this.waiting.length > 0) this.timer = this.deps.timers.after(patienceMs, () => this.proceed());
    if (step.target === undefined) this.resolve(step);
    else this.contact(step, step.target.endpoint, step.target.nodeName);
  }

  stop(): void {
    for (const step of [...this.running, ...this.waiting.splice(0)])
      this.failures.push({ ...step, reason: "shut down" });
    this.running.clear();
    this.proceed();
  }

  private conclude(): void {
    const { joined } = this;
    const failures = this.failures
      .sort((a, b) => a.index - b.index)
      .map(({ address, reason }) => ({ address, reason }));
    this.done(this.reachedSelf ? { joined, reachedSelf: true, failures } : { joined, failures });
  }

  private resolve(step: Step): void {
    lookUpJoinAddress(step.address, this.deps, (result) => {
      if ("problem" in result) return this.fail(step, "WARN", `Failed to resolve ${step.address}: ${result.problem}`);
      const { endpoints, nodeName } = result;
      this.waiting.unshift(...endpoints.map((endpoint) => ({ ...step, target: { endpoint, nodeName } })));
      this.finish(step);
    });
  }

  private contact(step: Step, endpoint: Endpoint, nodeName: string): void {
    const { mergeAnswer, options, pushPull } = this.deps;
    const fail = (problem: string) => this.fail(step, "DEBUG", `Failed to join ${endpoint.address}: ${problem}`);
    const count = (problem: string | undefined, reachedSelf: boolean) => {
      if (problem !== undefined) return fail(problem);
      if (reachedSelf) this.reachedSelf = true;
      else this.joined += 1;
      this.finish(step);
    };
    const exchange = () => pushPull.exchange(endpoint, nodeName, true, count, mergeAnswer);
    if (nodeName !== "")
      pushPull.checkName(endpoint, nodeName, (problem) => (problem === undefined ? exchange() : fail(problem)));
    else if (options.requireNodeNames)
      fail("memberlist: node names are required by configuration but one was not provided");
    else exchange();
  }

  private fail(step: Step, level: "DEBUG" | "WARN", reason: string): void {
    if (!this.running.has(step)) return;
    this.deps.logger.log(level, `memberlist: ${reason}`);
    this.failures.push({ ...step, reason });
    this.finish(step);
  }

  private finish(step: Step): void {
    if (this.running.delete(step)) this.proceed();
  }
}
