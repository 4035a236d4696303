import { bytesEqual } from "../base/bytes.ts";
import type { Channel, ChannelFailure } from "../memberlist/channels/channel.ts";
import type { Checker, MadeCall } from "./checkers/checker.ts";
import type { SimulatedNode } from "./simulated-node.ts";

const service = "echo";
const channelsMax = 256;
/** A request begins with the number of its call. */
const numberBytes = 4;

/** The calls of a simulation. Each sends one message over a channel, and the member sends it back. */
export class EchoCalls {
  private readonly notify: (action: (checker: Checker) => void) => void;
  private readonly calls: MadeCall[] = [];

  constructor(notify: (action: (checker: Checker) => void) => void) {
    this.notify = notify;
  }

  serve(node: SimulatedNode): void {
    const accept = (channel: Channel) => ({
      received: (request: Uint8Array) => {
        const call = this.calls[new DataView(request.buffer, request.byteOffset).getUint32(0)]!;
        this.notify((checker) => checker.callServed?.(call, node));
        channel.send(request);
      },
      ended: () => channel.end(),
      closed: () => undefined,
    });
    node.serf.memberlist.channels.serve(service, { channelsMax, accept });
  }

  /** Calls the address that the caller lists. Does nothing if it does not know the name. */
  make(call: MadeCall, payload: Uint8Array): void {
    const { memberlist } = call.caller.serf;
    const peer = call.caller.serf.member(call.callee.name);
    if (peer === undefined) return;
    const request = new Uint8Array(numberBytes + payload.length);
    new DataView(request.buffer).setUint32(0, this.calls.push(call) - 1);
    request.set(payload, numberBytes);
    const answers: Uint8Array[] = [];
    const closed = (failure?: ChannelFailure) => {
      const isAnswered = answers.length === 1 && bytesEqual(answers[0]!, request);
      this.notify((checker) => checker.callEnded?.(call, failure, isAnswered));
    };
    this.notify((checker) => checker.callMade?.(call));
    const channel = memberlist.channels.open(peer, service, { received: (answer) => answers.push(answer), closed });
    channel.send(request.slice());
    channel.end();
  }
}
