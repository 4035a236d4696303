/** A program's side of the option `agent`: finds the local agent, joins through it, and keeps a channel to it open. */

import { type Endpoint, formatEndpoint, isSameEndpoint } from "../../base/address.ts";
import { messageOf } from "../../base/errors.ts";
import { isDialFailure } from "../../base/go/dial-failure.ts";
import type { Host, Timer } from "../../base/host.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { SerialQueue } from "../../host/serial-queue.ts";
import type { Channel, ChannelFailure } from "../../memberlist/channels/channel.ts";
import { describeFailures } from "../../serf/join/join-failures.ts";
import type { Serf } from "../../serf/serf.ts";
import {
  attachService,
  decodeGreeting,
  encodeAttachMessage,
  type Greeting,
  leaveReason,
  messageBytesMax,
  type ReportedInstance,
  reportEveryMs,
} from "./attach-messages.ts";

/**
 * After a lost attachment, the program retries quickly this many times. That is long enough for an agent to restart.
 */
const quickAttempts = 100;
const quickRetryMs = 100;
const retryMs = 1_000;
/** A program can start before its agent, so `warn` reports a missing agent only after this many attempts (10 s). */
const attemptsBeforeWarning = 10;

/** Where a program finds its agent. */
export interface AgentLocator {
  /** The endpoints at which the agent may listen. */
  candidates(): readonly Endpoint[];
  /** Moves the node's sockets to this address, and resolves to their port. Absent if the program has chosen its address. */
  readonly listenOn?: ((address: string) => Promise<number>) | undefined;
  /** Warns the operator that the program's instances are not announced, and why. Set if the program has no logger. */
  readonly warn?: ((text: string) => void) | undefined;
}

type WarningKind = "no agent" | "refused" | "instance refused";

export interface AttachmentDeps extends Pick<Host, "logger" | "timers"> {
  readonly serf: Serf;
  readonly place: AgentLocator;
  instances(): readonly ReportedInstance[];
  /** Runs the checks. Called when the agent first greets, changes its address, or asks for new results. */
  checkNow(): void;
  /** Requests the URLs of the instances now, because the agent waits for new results. */
  probeNow(round: number): void;
}

export class Attachment {
  /** The agent's last greeting. It is kept while the agent restarts. */
  agent: Greeting | undefined;
  /** Resolves when the first attempt to attach has reached the agent and begun to join, or has failed. */
  readonly firstAttempt: Promise<void>;
  private readonly deps: AttachmentDeps;
  private channel: Channel | undefined;
  /** The timer for the next report while there is a channel, and otherwise for the next attempt to attach. */
  private timer: Timer | undefined;
  private lastEndpoint: Endpoint | undefined;
  private listensOn: string | undefined;
  /** Applies the agent's greetings one at a time, in order. */
  private readonly greetings = new SerialQueue({ stopsAtFailure: true });
  private failures = 0;
  private lastProblem = "";
  private readonly sentWarnings = new Set<WarningKind>();
  private isStopped = false;
  private readonly firstAttemptEnd = Promise.withResolvers<void>();

  constructor(deps: AttachmentDeps) {
    this.deps = deps;
    this.firstAttempt = this.firstAttemptEnd.promise;
    deps.serf.joining.expectSeed("the agent has not answered yet");
    this.findAgent();
  }

  /** Sends the instances now, if there is a channel. */
  sendReport(): void {
    if (this.channel === undefined) return;
    // Skips the report while an earlier one is unsent, so that reports do not pile up for a frozen agent.
    if (this.channel.pendingBytes === 0) this.channel.send(encodeAttachMessage(this.deps.instances()));
    this.setTimer(reportEveryMs, () => this.sendReport());
  }

  /**
   * Closes the channel, so that the agent removes the instances. If the node has shut down without a leave, the agent
   * treats that as a crash of the program.
   */
  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.channel?.abort(this.deps.serf.state === "shutdown" ? "it has shut down" : leaveReason);
    this.channel = undefined;
    this.firstAttemptEnd.resolve();
  }

  private findAgent(): void {
    const isLast = (one: Endpoint) => Number(this.lastEndpoint !== undefined && isSameEndpoint(one, this.lastEndpoint));
    this.tryEndpoints(this.deps.place.candidates().toSorted((a, b) => isLast(b) - isLast(a)));
  }

  private tryEndpoints(endpoints: readonly Endpoint[], index = 0): void {
    const endpoint = endpoints[index];
    if (endpoint === undefined) {
      this.retry(`no agent listens at ${formatEndpoint(endpoints[0]!)}`, "no agent");
      return;
    }
    let hasGreeted = false;
    const fail = (problem: string): void => {
      channel.abort(problem);
      if (this.channel === channel) this.retry(problem);
    };
    // The name is empty, because the program does not know the agent's name yet.
    const channel = this.deps.serf.memberlist.channels.open({ ...endpoint, name: "" }, attachService, {
      messageBytesMax,
      opened: () => {
        channel.stayIdle();
        this.sendReport();
      },
      received: (message) => {
        const greeting = decodeGreeting(message);
        if (greeting === undefined) return fail("the agent's answer is invalid");
        const isFirst = !hasGreeted;
        hasGreeted = true;
        void this.greetings.run(async () => {
          try {
            await this.applyGreeting(greeting);
            if (isFirst) await this.join(endpoint);
          } catch (error) {
            fail(messageOf(error));
          }
        });
      },
      closed: (failure) => {
        if (this.isStopped) return;
        if (isNobodyListening(failure)) this.tryEndpoints(endpoints, index + 1);
        else this.retry(explainChannelFailure(failure, endpoint));
      },
    });
    this.channel = channel;
  }

  /** Applies a greeting. The node listens where its agent does, so that the cluster is exposed to no other network. */
  private async applyGreeting(greeting: Greeting): Promise<void> {
    const { checkNow, logger, place, serf, probeNow } = this.deps;
    const { agent: before } = this;
    const { address, checkRound, listensOn, problems, visitRound } = greeting;
    if (place.listenOn !== undefined) {
      const port = listensOn === this.listensOn ? serf.localMember.port : await place.listenOn(listensOn);
      this.listensOn = listensOn;
      if (!isSameEndpoint(serf.localMember, { address, port })) serf.move({ address, port });
    }
    if (this.isStopped) return;
    this.agent = greeting;
    for (const problem of problems)
      if (!before?.problems.includes(problem)) logger.log("WARN", escapeUnprintable(`serf: ${problem}`));
    if (problems.length > 0) this.warnOnce("instance refused", `The agent refuses an instance of the ${problems[0]}`);
    if (address !== before?.address || checkRound !== before.checkRound) checkNow();
    if (visitRound !== undefined && visitRound !== before?.visitRound) probeNow(visitRound);
  }

  /** Joins through the agent at each attachment: a restarted agent may be alone, or may have removed this member. */
  private async join(endpoint: Endpoint): Promise<void> {
    const { logger, serf } = this.deps;
    const joined = new Promise<void>((resolve, reject) => {
      serf.join([formatEndpoint(endpoint)], serf.joining.hasJoined, (result) =>
        result.joined > 0 ? resolve() : reject(new Error(describeFailures(result))),
      );
    });
    this.firstAttemptEnd.resolve();
    await joined;
    this.lastEndpoint = endpoint;
    this.failures = 0;
    this.lastProblem = "";
    logger.log("INFO", escapeUnprintable(`serf: attached to the agent ${this.agent?.name}`));
  }

  private retry(problem: string, trouble: WarningKind = "refused"): void {
    const { logger, serf } = this.deps;
    this.channel = undefined;
    this.failures += 1;
    serf.joining.expectSeed(problem);
    this.firstAttemptEnd.resolve();
    // After an earlier attachment, the agent is probably only restarting. So the first retries are quick and silent.
    const isQuick = this.lastEndpoint !== undefined && this.failures <= quickAttempts;
    if (!isQuick && problem !== this.lastProblem) {
      this.lastProblem = problem;
      logger.log("WARN", escapeUnprintable(`serf: not attached to an agent, and will try again: ${problem}`));
    }
    if (!isQuick && (trouble === "refused" || this.failures > attemptsBeforeWarning))
      this.warnOnce(trouble, `This program is not attached to an agent, and keeps trying: ${problem}`);
    this.setTimer(isQuick ? quickRetryMs : retryMs, () => this.findAgent());
  }

  private warnOnce(trouble: WarningKind, text: string): void {
    if (!this.sentWarnings.has(trouble)) this.deps.place.warn?.(escapeUnprintable(`serf-ts: ${text}`));
    this.sentWarnings.add(trouble);
  }

  private setTimer(delayMs: number, fire: () => void): void {
    this.timer?.cancel();
    this.timer = this.deps.timers.after(delayMs, fire);
  }
}

function isNobodyListening(failure: ChannelFailure | undefined): boolean {
  return failure?.kind === "unreachable" && isDialFailure(failure.detail);
}

function explainChannelFailure(failure: ChannelFailure | undefined, endpoint: Endpoint): string {
  const { kind, detail } = failure ?? { detail: "the channel has closed" };
  const node = formatEndpoint(endpoint);
  if (kind === "unsupported" || kind === "no-service") return `${node} is not a serf-ts agent`;
  return kind === "unreachable"
    ? `${node}: ${detail}. Do both have the same key and label? Set them in the option memberlist`
    : `${node}: ${detail}`;
}
