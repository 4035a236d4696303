/** Asks one member one question over a channel. The channel's name is the question, and one message the answer. */

import { emptyBytes } from "../base/bytes.ts";
import { messageOf } from "../base/errors.ts";
import type { Timers } from "../base/host.ts";
import type { Channel, ChannelPeer } from "../memberlist/channels/channel.ts";
import type { Serf } from "../serf/serf.ts";

export interface Question {
  readonly name: string;
  /** How many members can ask this node the question at the same time. */
  readonly channelsMax: number;
  /** The size limit of the one message with details that the asking member sends. Absent if it sends no details. */
  readonly detailsBytesMax?: number;
  readonly answerBytesMax: number;
  readonly answerMsMax: number;
}

/**
 * `problem` is empty if the member has closed the channel without an answer. With `isUnknown`, the member is not
 * the kind of node that answers it.
 */
export type Reply = { readonly answer: Uint8Array } | { readonly problem: string; readonly isUnknown: boolean };

/** `answer` must leave out everything that can contain a secret if the asker `mayBeStranger`. */
export function answerQuestion(
  serf: Serf,
  question: Question,
  answer: (details: Uint8Array, mayBeStranger: boolean) => Uint8Array | Promise<Uint8Array>,
): void {
  const { channelsMax, detailsBytesMax, name } = question;
  const respond = (channel: Channel, details: Uint8Array): void => {
    const send = (bytes: Uint8Array): void => {
      channel.send(bytes);
      channel.end();
    };
    const answered = answer(details, serf.mayBeStranger(channel));
    if (answered instanceof Uint8Array) send(answered);
    else answered.then(send, (error: unknown) => channel.abort(messageOf(error)));
  };
  serf.memberlist.channels.serve(name, {
    channelsMax,
    accept: (channel) => {
      let details: Uint8Array | undefined;
      return {
        ...(detailsBytesMax !== undefined && { messageBytesMax: detailsBytesMax }),
        received: (message) => {
          if (detailsBytesMax === undefined || details !== undefined) channel.abort();
          details = message;
        },
        ended: () => respond(channel, details ?? emptyBytes),
        closed: () => undefined,
      };
    },
  });
}

/** Calls `done` once, and never synchronously. */
export function askQuestion(
  { serf, timers }: { readonly serf: Serf; readonly timers: Timers },
  peer: ChannelPeer,
  question: Question,
  done: (reply: Reply) => void,
  details?: Uint8Array,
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
  if (details !== undefined) channel.send(details);
  channel.end();
}
