/** Asks one member one question over a channel. The name of the channel is the question, and one message is the answer. */

import { messageOf } from "../base/errors.ts";
import type { Timers } from "../base/host.ts";
import type { Channel, ChannelPeer } from "../memberlist/channels/channel.ts";
import type { Serf } from "../serf/serf.ts";

export interface Question {
  readonly name: string;
  /** The most members that are answered at once. */
  readonly channelsMax: number;
  readonly answerBytesMax: number;
  readonly answerMsMax: number;
}

/**
 * `problem` is empty if the member has closed the channel without an answer. With `isUnknown`, the member is too old
 * for the question, or is not the kind of node that answers it.
 */
export type Reply = { readonly answer: Uint8Array } | { readonly problem: string; readonly isUnknown: boolean };

export function answerQuestion(serf: Serf, question: Question, answer: () => Uint8Array | Promise<Uint8Array>): void {
  const respond = (channel: Channel): void => {
    const send = (bytes: Uint8Array): void => {
      channel.send(bytes);
      channel.end();
    };
    const answered = answer();
    if (answered instanceof Uint8Array) send(answered);
    else answered.then(send, (error: unknown) => channel.abort(messageOf(error)));
  };
  serf.memberlist.channels.serve(question.name, {
    channelsMax: question.channelsMax,
    accept: (channel) => ({
      received: () => channel.abort(),
      ended: () => respond(channel),
      closed: () => undefined,
    }),
  });
}

/** Calls `done` once, and never synchronously. */
export function askQuestion(
  { serf, timers }: { readonly serf: Serf; readonly timers: Timers },
  peer: ChannelPeer,
  question: Question,
  done: (reply: Reply) => void,
): void {
  let answer: Uint8Array | undefined;
  const timer = timers.after(question.answerMsMax, () => {
    channel.abort();
    done({ problem: "no answer in time", isUnknown: false });
  });
  const channel = serf.memberlist.channels.open(peer, question.name, {
    messageBytesMax: question.answerBytesMax,
    received: (message) => {
      answer ??= message;
    },
    closed: (failure) => {
      timer.cancel();
      const isUnknown = failure?.kind === "unsupported" || failure?.kind === "no-service";
      done(answer ? { answer } : { problem: failure?.detail ?? "", isUnknown });
    },
  });
  channel.end();
}
