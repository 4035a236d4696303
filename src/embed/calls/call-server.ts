import { viewOfPayload } from "../../async/arguments.ts";
import { toBuffer } from "../../async/payload.ts";
import { emptyBytes, utf8Encode } from "../../base/bytes.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { isRejected } from "../../base/rejected.ts";
import type { Channel, ChannelHandler } from "../../memberlist/channels/channel.ts";
import {
  type CallAnswer,
  type CallRequest,
  callNameBytesMax,
  callService,
  decodeCallRequest,
  encodeCallAnswer,
} from "../../wire/call-messages.ts";
import type { CallDeps } from "./deps.ts";
import type { CallHandler } from "./types.ts";

const channelsMax = 128;
/** With less room than this, a channel ends after its answer, so that all callers get their turn. */
const roomMin = 16;
const reasonLengthMax = 1_024;

interface Caller {
  readonly channel: Channel;
  running: AbortController | undefined;
  /** A request that crosses the end of the channel is ignored. The caller sees the end, and uses another channel. */
  isDismissed: boolean;
}

/** Runs the handlers of calls. Each channel carries one call at a time. */
export class CallServer {
  private readonly deps: CallDeps;
  private readonly handlers = new Map<string, CallHandler>();
  private readonly callers = new Set<Caller>();
  private isDraining = false;

  constructor(deps: CallDeps) {
    this.deps = deps;
    const accept = (channel: Channel) => (this.isDraining ? "the member has left" : this.accept(channel));
    deps.serf.memberlist.channels.serve(callService, { channelsMax, accept });
  }

  /** After `drain`: whether all callers have their answers. */
  get isIdle(): boolean {
    return this.callers.size === 0;
  }

  add(name: string, handler: CallHandler): () => void {
    if (this.handlers.has(name))
      throw new SerfError("INVALID_OPTION", `the call "${name}" already has a handler. Remove it first`);
    this.handlers.set(name, handler);
    return () => {
      if (this.handlers.get(name) === handler) this.handlers.delete(name);
    };
  }

  /** Starts no more calls. */
  drain(): void {
    this.isDraining = true;
    for (const caller of this.callers) if (caller.running === undefined) dismiss(caller);
  }

  private accept(channel: Channel): ChannelHandler {
    const caller: Caller = { channel, running: undefined, isDismissed: false };
    this.callers.add(caller);
    channel.stayIdle();
    return {
      messageBytesMax: 1 + callNameBytesMax + this.deps.serf.options.callBytesMax,
      received: (message) => this.receive(caller, message),
      ended: () => this.close(caller, "the caller gave up"),
      closed: (failure) => this.close(caller, failure?.detail || "the caller gave up"),
    };
  }

  private receive(caller: Caller, message: Uint8Array): void {
    if (caller.isDismissed) return;
    const request = decodeCallRequest(message);
    if (isRejected(request)) this.close(caller, request.detail);
    else if (caller.running !== undefined) this.close(caller, "a second call came before the answer");
    else void this.answer(caller, request);
  }

  private async answer(caller: Caller, request: CallRequest): Promise<void> {
    caller.running = new AbortController();
    // Continues outside the protocol's call, so that a handler can use any method of the node.
    await Promise.resolve();
    caller.channel.send(await this.run(request, caller.channel.peer.name, caller.running));
    caller.running = undefined;
    if (this.isDraining || this.deps.serf.memberlist.channels.roomOf(callService) < roomMin) dismiss(caller);
    this.deps.used();
  }

  /** Resolves with the encoded answer. Never rejects. */
  private async run({ name, payload }: CallRequest, sourceNode: string, running: AbortController): Promise<Uint8Array> {
    const { callBytesMax } = this.deps.serf.options;
    const handler = this.handlers.get(name);
    if (handler === undefined) return encodeCallAnswer({ status: "no-handler", payload: emptyBytes });
    if (payload.length > callBytesMax) return encodeReason("refused", `the member's callBytesMax is ${callBytesMax}`);
    try {
      const result = handler({
        payload: toBuffer(payload),
        sourceNode,
        // Node creates a signal at its first use, which is slow.
        get signal() {
          return running.signal;
        },
      });
      // Returned bytes are copied before another handler can change them.
      const answer = result instanceof Uint8Array ? result : viewOfPayload((await result) ?? undefined);
      if (answer.length <= callBytesMax) return encodeCallAnswer({ status: "ok", payload: answer });
      return encodeReason("failed", `the answer has ${answer.length} bytes, and callBytesMax is ${callBytesMax}`);
    } catch (error) {
      return encodeReason("failed", messageOf(error));
    }
  }

  private close(caller: Caller, reason: string): void {
    const { channel, running } = caller;
    this.callers.delete(caller);
    channel.abort(reason);
    if (running !== undefined) void Promise.resolve().then(() => running.abort(new DOMException(reason, "AbortError")));
  }
}

function dismiss(caller: Caller): void {
  caller.isDismissed = true;
  caller.channel.end();
}

function encodeReason(status: CallAnswer["status"], reason: string): Uint8Array {
  return encodeCallAnswer({ status, payload: utf8Encode(reason.slice(0, reasonLengthMax)) });
}
