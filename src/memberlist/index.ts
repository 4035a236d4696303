/**
 * `serf-ts/memberlist`: membership and failure detection alone, without Serf on top.
 *
 * ```ts
 * const host = await createNodeHost({ bindAddress: "0.0.0.0", bindPort: 7946 }); // from "serf-ts"; or a simulated one
 * const memberlist = new Memberlist({ nodeName: "web-1" }, host, { members });
 * memberlist.start();
 * memberlist.join(["10.0.0.5"], ({ joined, failures }) => { … });
 * ```
 */

export type { Endpoint } from "../base/address.ts";
export { type ErrorCode, SerfError } from "../base/errors.ts";
export type { Host } from "../base/host.ts";
export type { NodeState, VersionVector } from "../wire/messages.ts";
export type { Channel, ChannelFailure, ChannelHandler, ChannelPeer, ChannelService } from "./channels/channel.ts";
export type { Channels } from "./channels/channels.ts";
export type {
  AliveDelegate,
  ConflictDelegate,
  Delegates,
  MemberDelegate,
  MergeDelegate,
  PingDelegate,
  UserDataDelegate,
} from "./delegates.ts";
export type { AnnouncementDone } from "./gossip/announcer.ts";
export { type Broadcast, BroadcastQueue, type BroadcastQueueOptions } from "./gossip/broadcast-queue.ts";
export { Keyring } from "./keyring.ts";
export { Memberlist } from "./memberlist.ts";
export { Directory } from "./members/directory.ts";
export type { Member } from "./members/member.ts";
export { type MemberlistOptions, type MemberlistProfile, memberlistProfiles } from "./options.ts";
export type { Accuser } from "./probe/suspicion.ts";
export type { SuspectedMember } from "./probe/suspicions.ts";
export type { JoinFailure, JoinResult } from "./sync/joiner.ts";
export type { SendDone } from "./sync/reliable-sender.ts";
