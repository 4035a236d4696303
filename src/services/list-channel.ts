/** Carries a list of instances from its owner to a reader. */

import type { AnnouncedInstance } from "../base/cluster/service-instance.ts";
import type { Timers } from "../base/host.ts";
import type { Checked } from "../base/options/options.ts";
import type { ChannelPeer } from "../memberlist/channels/channel.ts";
import type { Serf } from "../serf/serf.ts";
import { decodeList, hashList, isLocalAddress, listBytesMax } from "./instance-list.ts";
import { answerQuestion, askQuestion, type Question } from "./question.ts";

const listQuestion: Question = {
  name: "instances",
  channelsMax: 128,
  answerBytesMax: listBytesMax,
  answerMsMax: 10_000,
};

export interface FetchedList {
  readonly hash: string;
  readonly instances: readonly AnnouncedInstance[];
}

export function serveList(serf: Serf, list: () => Uint8Array): void {
  answerQuestion(serf, listQuestion, list);
}

/** Calls `done` once, and never synchronously. */
export function fetchList(serf: Serf, timers: Timers, owner: ChannelPeer, done: (list: Checked<FetchedList>) => void) {
  askQuestion({ serf, timers }, owner, listQuestion, (reply) => {
    const isNeighbour = isLocalAddress(owner.address) || owner.address === serf.localMember.address;
    if ("answer" in reply) done(toList(reply.answer, isNeighbour));
    else done({ problem: reply.problem || "the member has sent no list" });
  });
}

/** Another machine must not lead this one's clients to its own loopback, or to a cloud's metadata. */
function toList(bytes: Uint8Array, isNeighbour: boolean): Checked<FetchedList> {
  const read = decodeList(bytes);
  if ("problem" in read) return { problem: `the list is invalid: ${read.problem}` };
  const instances = read.value.filter(({ address = "" }) => isNeighbour || !isLocalAddress(address));
  return { value: { hash: hashList(bytes), instances } };
}
