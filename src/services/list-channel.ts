/** Serves this node's list of instances over a channel, and fetches the lists of other members. */

import type { Timers } from "../base/host.ts";
import type { Checked } from "../base/options/options.ts";
import type { ChannelPeer } from "../memberlist/channels/channel.ts";
import type { Serf } from "../serf/serf.ts";
import { decodeList, hashList, type InstanceList, isLocalAddress, listBytesMax } from "./instance-list.ts";
import { answerQuestion, askQuestion, type Question } from "./question.ts";

const listQuestion: Question = {
  name: "instances",
  channelsMax: 128,
  answerBytesMax: listBytesMax,
  answerMsMax: 10_000,
};

export interface FetchedList extends InstanceList {
  readonly hash: string;
}

export function serveList(serf: Serf, list: () => Uint8Array): void {
  answerQuestion(serf, listQuestion, list);
}

/** Calls `done` once, and never synchronously. */
export function fetchList(serf: Serf, timers: Timers, owner: ChannelPeer, done: (list: Checked<FetchedList>) => void) {
  askQuestion({ serf, timers }, owner, listQuestion, (reply) => {
    const isNeighbour = isLocalAddress(owner.address) || owner.address === serf.localMember.address;
    if ("answer" in reply) done(decodeFetchedList(reply.answer, isNeighbour));
    else done({ problem: reply.problem || "the member has sent no list" });
  });
}

/**
 * Decodes a list, and drops instances at loopback or link-local addresses unless the owner is on this machine.
 * Otherwise a remote member could direct requests to this machine's loopback, or to a cloud's metadata service.
 */
function decodeFetchedList(bytes: Uint8Array, isNeighbour: boolean): Checked<FetchedList> {
  const read = decodeList(bytes);
  if ("problem" in read) return { problem: `the list is invalid: ${read.problem}` };
  const instances = read.value.instances.filter(({ address = "" }) => isNeighbour || !isLocalAddress(address));
  return { value: { hash: hashList(bytes), instances, releases: read.value.releases } };
}
