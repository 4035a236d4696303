/**
 * Forwards questions about names outside the zone to resolvers, byte for byte, and returns their answers.
 *
 * A "repeat" is a question that arrives while an equal one is being forwarded. It may come from another client, or from
 * a resolver that passes the question back to this server in a loop. To find out, the first repeat waits while the
 * resolver gets a "probe": a question for the same name with a random type, which no client asks.
 *
 * If the probe arrives here, the resolver is part of a loop, and all repeats wait for the first question. Otherwise
 * each repeat is forwarded by itself, so that a lost packet delays only its own client. A loop that the probe misses
 * ends at `forwardedMax` or `tcpRepeatsMax`.
 */

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import { type Endpoint, formatEndpoint } from "../../../base/address.ts";
import type { PluginLogger, PluginScheduler } from "../../plugin.ts";
import { frame } from "./listeners.ts";
import { wireKeyOf } from "./names.ts";
import { headerBytes, type Question, type Request, rcodes } from "./request.ts";

export interface ForwarderOptions {
  readonly scheduler: PluginScheduler;
  readonly logger: PluginLogger;
  readonly servers: () => Promise<readonly Endpoint[]>;
  /** The time limit for each attempt to ask a resolver. */
  readonly timeoutMs: number;
}

/**
 * The most questions that may wait for a resolver at once. Each question has its own socket, so that a forged answer
 * must match both port and ID.
 */
export const forwardedMax = 256;
/** How often to ask a server that does not answer. The second attempt follows after the other servers. */
const roundsMax = 2;
/**
 * A resolver that gives no answer for this many different names in a row moves to the end of the list. One name is not
 * enough, because that domain's own servers may be down.
 */
const unansweredMax = 2;
/**
 * How long an unresponsive resolver stays at the end of the list. It then returns to its place, because it may know
 * names that the others do not.
 */
const demotionMs = 60_000;
/** Errors after which the next server is tried, as in the C library, c-ares and dnsmasq. That server may succeed. */
const failureCodes: readonly number[] = [rcodes.SERVFAIL, rcodes.NOTIMP, rcodes.REFUSED];
/** The record types of loop probes. No real record has them, but resolvers forward them like any other (RFC 3597). */
const probeTypes = { min: 0xf000, max: 0xffff };
/**
 * After a question with repeats has failed, equal questions are not forwarded for this long. Otherwise a looping
 * resolver would start the loop again with its retry.
 */
const blockAfterFailureMs = 1_000;
/**
 * The most repeats of one question that are forwarded over TCP. Further repeats wait for the first question's answer.
 * Otherwise a loop would open so many connections that real clients' connections are closed.
 */
const tcpRepeatsMax = 16;

/** A question as it has arrived. */
interface ReceivedQuestion {
  readonly message: Uint8Array;
  readonly request: Request;
  readonly isUdp: boolean;
}

/** Decides whether repeats are forwarded or wait. A repeat is a question that equals one still being forwarded. */
class Repeats {
  count = 0;
  /** If true, new repeats are not forwarded at once, but wait for `release`. */
  areHeld = false;
  /** Called for the next repeat only. Unless it resolves to true, that repeat waits for `release`. */
  onNext: (() => Promise<boolean> | undefined) | undefined;
  private resolve: (server?: Endpoint) => void = () => undefined;
  private readonly released = new Promise<Endpoint | undefined>((resolve) => {
    this.resolve = resolve;
  });

  /** Ends the wait of all repeats, with the server that has answered, or without one. */
  release(server?: Endpoint): void {
    this.areHeld = true;
    this.resolve(server);
  }

  /** Resolves to the servers that a repeat may be sent to: "all", the server that has answered, or undefined (none). */
  async admit(): Promise<Endpoint | "all" | undefined> {
    const { onNext } = this;
    this.count += 1;
    this.onNext = undefined;
    const isFree = onNext === undefined || (await Promise.race([onNext(), this.released])) === true;
    return isFree && !this.areHeld ? "all" : this.released;
  }
}

export class Forwarder {
  private readonly options: ForwarderOptions;
  private readonly abortQuestions = new Set<() => void>();
  /** The names that each server has not answered since its last answer, by protocol and address. */
  private readonly unanswered = new Map<string, Set<string>>();
  private readonly repeats = new Map<string, Repeats>();
  /** For each recent probe, the function to call if it comes back. */
  private readonly probes = new Map<string, () => void>();
  /** The resolvers for which a warning about a loop has been logged. */
  private readonly warned = new Set<string>();
  private inFlightCount = 0;
  private isStopped = false;

  constructor(options: ForwarderOptions) {
    this.options = options;
  }

  /**
   * Resolves to the first successful answer, or else to the last error. Resolves to undefined if no server answers,
   * there is no server, or too many questions are waiting.
   */
  async ask(message: Uint8Array, request: Request, isUdp: boolean): Promise<Uint8Array | undefined> {
    const onLoop = this.probes.get(questionKey(request.question));
    onLoop?.();
    if (onLoop !== undefined || this.inFlightCount >= forwardedMax) return undefined;
    const asked = { message, request, isUdp };
    const key = `${isUdp} ${request.header.checkingDisabled} ${questionKey(request.question)}`;
    const repeats = this.repeats.get(key);
    this.inFlightCount += 1;
    try {
      return await (repeats === undefined ? this.askFirst(asked, key) : this.askRepeat(asked, repeats));
    } finally {
      this.inFlightCount -= 1;
    }
  }

  /** Ends all waiting questions. */
  stop(): void {
    this.isStopped = true;
    for (const end of [...this.abortQuestions]) end();
  }

  private async askFirst(asked: ReceivedQuestion, key: string): Promise<Uint8Array | undefined> {
    const repeats = new Repeats();
    this.repeats.set(key, repeats);
    const answer = await this.askServersInOrder(
      this.sortUnresponsiveLast(await this.options.servers(), asked.isUdp),
      asked,
      repeats,
    );
    repeats.release();
    const forget = (): void => void this.repeats.delete(key);
    if (repeats.count > 0 && (answer === undefined || isFailure(answer)))
      this.options.scheduler.after(blockAfterFailureMs, forget);
    else forget();
    return answer;
  }

  /**
   * Forwards a question that equals one under way. The first question's answer cannot be reused, because it can depend
   * on EDNS options such as a cookie.
   */
  private async askRepeat(asked: ReceivedQuestion, repeats: Repeats): Promise<Uint8Array | undefined> {
    repeats.areHeld ||= !asked.isUdp && repeats.count >= tcpRepeatsMax;
    const admitted = await repeats.admit();
    if (admitted === undefined) return undefined;
    const servers =
      admitted === "all" ? this.sortUnresponsiveLast(await this.options.servers(), asked.isUdp) : [admitted];
    const answer = await this.askServersInOrder(servers, asked, new Repeats());
    // After a failure, forward no more repeats. If the probe has missed a loop, each retry would start a new loop.
    if (answer === undefined || isFailure(answer)) repeats.release();
    return answer;
  }

  private async askServersInOrder(
    given: readonly Endpoint[],
    asked: ReceivedQuestion,
    repeats: Repeats,
  ): Promise<Uint8Array | undefined> {
    let servers = given;
    let failure: Uint8Array | undefined;
    for (let round = 0; round < roundsMax; round++) {
      const silent: Endpoint[] = [];
      for (const server of servers) {
        const answer = await this.askAndDetectLoop(server, asked, repeats, server === servers.at(-1));
        if (this.isStopped) return undefined;
        if (answer === "loop") continue;
        const key = resolverKey(server, asked.isUdp);
        if (answer === undefined) {
          this.recordSilence(key, asked.request.question.key);
          silent.push(server);
          continue;
        }
        this.unanswered.delete(key);
        if (isFailure(answer)) {
          failure = answer;
          continue;
        }
        repeats.release(server);
        return answer;
      }
      servers = silent;
    }
    return failure;
  }

  /** Asks one server. If the same question arrives again meanwhile, tests that server for a forwarding loop. */
  private async askAndDetectLoop(server: Endpoint, asked: ReceivedQuestion, repeats: Repeats, isLast: boolean) {
    const attempt = new AbortController();
    const onLoop = (): undefined => {
      repeats.areHeld = true;
      // The server passes questions back to this plugin. If other servers remain, give up on this one. If it is the
      // last, keep waiting: it may also ask another resolver, and get an answer there. Fail only the repeats that it
      // sends here.
      if (isLast) repeats.release();
      else attempt.abort();
    };
    repeats.onNext = isProbe(asked) ? onLoop : () => this.probe(server, asked, attempt.signal, onLoop);
    const answer = await this.askOne(server, asked, attempt.signal);
    if (attempt.signal.aborted) return "loop";
    // Close the socket of the probe.
    attempt.abort();
    return answer;
  }

  /** Sends a loop probe, and calls `onLoop` if it comes back here. Resolves to whether the server has answered it. */
  private async probe(
    server: Endpoint,
    asked: ReceivedQuestion,
    signal: AbortSignal,
    onLoop: () => void,
  ): Promise<boolean> {
    const { scheduler, logger, timeoutMs } = this.options;
    const probe = probeFor(asked);
    const subject = questionKey(probe.request.question);
    this.probes.set(subject, () => {
      const address = formatEndpoint(server);
      if (!this.warned.has(address))
        logger.warn(`the resolver ${address} passes questions back to this plugin. Set resolvers to other servers`);
      this.warned.add(address);
      onLoop();
    });
    scheduler.after(timeoutMs, () => void this.probes.delete(subject));
    return (await this.askOne(server, probe, signal)) !== undefined;
  }

  private sortUnresponsiveLast(servers: readonly Endpoint[], isUdp: boolean): readonly Endpoint[] {
    const isSilent = (server: Endpoint): boolean =>
      this.unanswered.get(resolverKey(server, isUdp))?.size === unansweredMax;
    return [...servers.filter((server) => !isSilent(server)), ...servers.filter(isSilent)];
  }

  /**
   * Records that a server gave no answer for a name, so that a dead server moves to the end of the list. Otherwise
   * every question would first wait for that server's timeout, and some programs give up sooner.
   */
  private recordSilence(key: string, name: string): void {
    const names = this.unanswered.get(key) ?? new Set();
    if (names.size === unansweredMax) return;
    this.unanswered.set(key, names.add(name));
    if (names.size < unansweredMax) return;
    this.options.scheduler.after(demotionMs, () => {
      this.unanswered.delete(key);
    });
  }

  private async askOne(
    server: Endpoint,
    { message, request, isUdp }: ReceivedQuestion,
    signal: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    // Node throws an error for a UDP connection to port 0.
    if (this.isStopped || signal.aborted || server.port === 0) return undefined;
    const question = Buffer.from(message);
    question.writeUInt16BE(randomInt(0x10000), 0);
    const answer = await new Promise<Buffer | undefined>((resolve) => {
      const accept = (bytes: Buffer): boolean => {
        const isOurs = isAnswerTo(request, question, bytes);
        if (isOurs) end(bytes);
        return isOurs;
      };
      const close = (isUdp ? askOverUdp : askOverTcp)(server, question, accept, () => end());
      const cancel = this.options.scheduler.after(this.options.timeoutMs, () => end());
      const stop = (): void => end();
      const end = (bytes?: Buffer): void => {
        this.abortQuestions.delete(stop);
        cancel();
        close();
        resolve(bytes);
      };
      this.abortQuestions.add(stop);
      signal.addEventListener("abort", stop);
    });
    if (answer === undefined) return undefined;
    // Restore the client's message id.
    const copy = Buffer.from(answer);
    copy.writeUInt16BE(request.header.id, 0);
    return copy;
  }
}

/**
 * Asks one server. `accept` gets each received message and returns whether it is the answer. `fail` reports that no
 * answer will come. Returns a function that closes the socket.
 */
type AskServer = (
  server: Endpoint,
  question: Buffer,
  accept: (bytes: Buffer) => boolean,
  fail: () => void,
) => () => void;

const askOverUdp: AskServer = ({ address, port }, question, accept, fail) => {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  let isOpen = true;
  socket.on("error", fail);
  // Ignore other messages, which may be forged. The real answer may still follow.
  socket.on("message", (bytes) => isOpen && accept(bytes));
  socket.on("connect", () => isOpen && socket.send(question, (error) => error !== null && fail()));
  // Pass no callback: with a callback, Node emits no "error" event for a failure such as a missing route.
  socket.connect(port, address);
  return () => {
    if (isOpen) socket.close();
    isOpen = false;
  };
};

const askOverTcp: AskServer = ({ address, port }, question, accept, fail) => {
  const socket = connect(port, address, () => socket.write(frame(question)));
  let received = Buffer.alloc(0);
  socket.on("data", (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    if (received.length < 2) return;
    const end = 2 + received.readUInt16BE(0);
    if (received.length >= end && !accept(received.subarray(2, end))) fail();
  });
  socket.on("error", fail);
  socket.on("close", fail);
  return () => socket.destroy();
};

function questionKey({ type, key }: Question): string {
  return `${type} ${key}`;
}

/** Whether the question is itself a loop probe, from another server. A repeat of it shows a loop without probing. */
function isProbe({ request }: ReceivedQuestion): boolean {
  return request.question.type >= probeTypes.min;
}

function probeFor({ message: original, request, isUdp }: ReceivedQuestion): ReceivedQuestion {
  const message = Buffer.from(original);
  const bytes = message.subarray(headerBytes, headerBytes + request.question.bytes.length);
  const type = randomInt(probeTypes.min, probeTypes.max);
  // A question ends with its type and class.
  bytes.writeUInt16BE(type, bytes.length - 4);
  return { message, request: { ...request, question: { ...request.question, type, bytes } }, isUdp };
}

/** Returns a resolver's key in `unanswered`. UDP and TCP get separate keys, as some resolvers answer only over UDP. */
function resolverKey(server: Endpoint, isUdp: boolean): string {
  return `${isUdp ? "udp" : "tcp"} ${formatEndpoint(server)}`;
}

function isFailure(answer: Uint8Array): boolean {
  return failureCodes.includes(Buffer.from(answer).readUInt16BE(2) & 15);
}

/** Returns whether the message is an answer with the id of the question and repeats the question. */
function isAnswerTo({ question }: Request, sent: Buffer, bytes: Buffer): boolean {
  if (bytes.length < headerBytes || bytes.readUInt16BE(0) !== sent.readUInt16BE(0)) return false;
  if ((bytes.readUInt16BE(2) & 0x8000) === 0) return false;
  const repeated = bytes.subarray(headerBytes, headerBytes + question.bytes.length);
  // An error may omit the question.
  if (bytes.readUInt16BE(4) === 0) return (bytes.readUInt16BE(2) & 15) !== 0;
  const fold = (part: Uint8Array): string => wireKeyOf([Buffer.from(part).toString("latin1")]);
  return fold(repeated) === fold(question.bytes);
}
