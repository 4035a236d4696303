/** Carries a list of instances from its owner to a reader: one message on a channel. */

import type { Timers } from "../base/host.ts";
import type { Checked } from "../base/options.ts";
import type { AnnouncedInstance } from "../base/service-instance.ts";
import type { ChannelPeer } from "../memberlist/channels/channel.ts";
import type { Serf } from "../serf/serf.ts";
import { decodeList, hashList, isLocalAddress, listBytesMax, listService } from "./instance-list.ts";

const fetchMsMax = 10_000;

export interface FetchedList {
  readonly hash: string;
  readonly instances: readonly AnnouncedInstance[];
}

export function serveList({ memberlist }: Serf, list: () => Uint8Array): void {
  memberlist.channels.serve(listService, {
    channelsMax: 128,
    accept: (channel) => ({
      received: () => channel.abort(),
      ended: () => {
        channel.send(list());
        channel.end();
      },
      closed: () => undefined,
    }),
  });
}

/** Calls `done` once, and never synchronously. */
export function fetchList(serf: Serf, timers: Timers, owner: ChannelPeer, done: (list: Checked<FetchedList>) => void) {
  let bytes: Uint8Array | undefined;
  const timer = timers.after(fetchMsMax, () => {
    channel.abort();
    done({ problem: "no answer in time" });
  });
  const channel = serf.memberlist.channels.open(owner, listService, {
    messageBytesMax: listBytesMax,
    received: (message) => {
      bytes ??= message;
    },
    closed: (failure) => {
      timer.cancel();
      const isNeighbour = isLocalAddress(owner.address) || owner.address === serf.localMember.address;
      done(bytes ? toList(bytes, isNeighbour) : { problem: failure?.detail || "the member has sent no list" });
    },
  });
  channel.end();
}

/** Another machine must not lead this one's clients to its own loopback, or to a cloud's metadata. */
function toList(bytes: Uint8Array, isNeighbour: boolean): Checked<FetchedList> {
  const read = decodeList(bytes);
  if ("problem" in read) return { problem: `the list is invalid: ${read.problem}` };
  const instances = read.value.filter(({ address = "" }) => isNeighbour || !isLocalAddress(address));
  return { value: { hash: hashList(bytes), instances } };
}
