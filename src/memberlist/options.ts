import { canonicalIp, type Endpoint } from "../base/address.ts";
import { copyBytes, isBytes } from "../base/bytes.ts";
import { SerfError } from "../base/errors.ts";
import { Networks } from "../base/networks.ts";
import {
  boolean,
  choice,
  durationMs,
  integer,
  mustBe,
  type OptionType,
  option,
  type ResolvedOptions,
  resolveOptions,
  text,
} from "../base/options/options.ts";
import { type AddressForm, addressFormOf } from "../wire/messages.ts";
import { protocolVersionDefault, protocolVersionMax, protocolVersionMin } from "../wire/versions.ts";
import { fastFailureOptions } from "./crash/fast-failure-options.ts";
import { validateKey } from "./keyring.ts";

const dayMs = 24 * 60 * 60 * 1000;

/** The lowest allowed `unfinishedStreamBytesMax`: enough for one stream message of the maximum size, 20 MiB. */
const wholeStreamBytes = 21 * 1024 * 1024;

/** The options of a memberlist. Defaults are those of the profile "lan". */
export const memberlistOptions = {
  nodeName: option<string>(text(65_535), "", "Name of this node. It is required and must be unique in the cluster."),
  advertise: option<Endpoint | undefined>(
    optionalEndpoint(),
    undefined,
    "Address and port that other nodes use to reach this one. The default is the bound address. Set it if others cannot reach that address, for instance behind NAT or in a container.",
  ),
  label: option<string>(
    text(255),
    "",
    "Label in front of every packet and stream. Nodes with another label, or without one, are ignored. Use it to separate clusters that can reach each other. It is not a secret.",
  ),
  skipLabelCheck: option(
    boolean(),
    false,
    "Accepts nodes with another label or without one. Use it only while you add a label to a running cluster.",
  ),
  protocolVersion: option(
    integer(protocolVersionMin, protocolVersionMax),
    protocolVersionDefault,
    "Version of the memberlist protocol to send. Nodes accept versions up to 5. All versions in use understand the default.",
  ),
  delegateProtocolMin: option(integer(0, 255), 0, "Oldest protocol version that the layer above supports."),
  delegateProtocolMax: option(integer(0, 255), 0, "Newest protocol version that the layer above supports."),
  delegateProtocolCurrent: option(integer(0, 255), 0, "Protocol version that the layer above uses."),
  streamTimeoutMs: option(durationMs(1, dayMs), 10_000, "Time limit to open a stream, and for silence on an open one."),
  indirectChecks: option(
    integer(0, 100),
    3,
    "How many other members ping a member that did not answer. More cause fewer false failure reports on a lossy network, but send more packets. 0 turns indirect probes off.",
  ),
  retransmitMult: option(
    integer(1, 100),
    4,
    "Number of transmissions of a broadcast: this value times the number of decimal digits of the cluster size. Higher values tolerate more packet loss but use more bandwidth.",
  ),
  suspicionMult: option(
    integer(1, 100),
    4,
    "Minimum time that a suspected member has to announce that it is alive: this value times log10 of the cluster size (at least 1) times probeIntervalMs. Higher values cause fewer false failure reports but detect failures later.",
  ),
  suspicionMaxTimeoutMult: option(
    integer(1, 100),
    6,
    "How many times longer a suspicion lasts while no other node confirms it. 1 turns this part of Lifeguard off.",
  ),
  pushPullIntervalMs: option(
    durationMs(0, dayMs),
    30_000,
    "Interval of full state exchanges with a random member. It is longer in clusters of more than 32 nodes. 0 turns them off.",
  ),
  probeIntervalMs: option(
    durationMs(0, dayMs),
    1_000,
    "Interval of probes. Lower values detect failures sooner but send more packets. 0 turns failure detection off.",
  ),
  probeTimeoutMs: option(
    durationMs(1, dayMs),
    500,
    "How long to wait for a member to answer a ping, before other members are asked to ping that member. Use about the 99th percentile of the round trip times in your network, and less than probeIntervalMs.",
  ),
  streamPings: option(
    boolean(),
    true,
    "Pings over TCP if UDP pings fail, and logs a warning if only TCP works. Turn it off if a member that is reachable only over TCP should count as failed.",
  ),
  fallbackStreamsMax: option(
    integer(0, 200),
    200,
    "If a member answers over TCP but not over UDP, packets for that member go over a TCP connection until UDP works again. A node opens at most this number of such connections, and accepts at most the same number. 0 turns this off.",
  ),
  awarenessMaxMultiplier: option(
    integer(1, 100),
    8,
    "How many times longer than probeIntervalMs a node waits for others while its own health is bad. 1 turns this part of Lifeguard off.",
  ),
  tellSuspects: option(
    boolean(),
    true,
    "Includes the suspicion in pings to a suspect, so that it refutes sooner (the buddy system of Lifeguard).",
  ),
  ...fastFailureOptions,
  gossipIntervalMs: option(
    durationMs(0, dayMs),
    200,
    "How often pending broadcasts are sent to a few random members. With 0, broadcasts are only sent along with pings.",
  ),
  gossipNodes: option(
    integer(0, 100),
    3,
    "Number of members that receive each round of gossip. More spread updates faster but use more bandwidth.",
  ),
  dissemination: option(
    choice("eager", "timer"),
    "eager",
    "When updates are sent. eager: immediately, directly to all members, or to 256 of them in larger clusters. timer: only at the gossip interval and with pings, as in HashiCorp's memberlist. A cluster can have nodes of both kinds.",
  ),
  eagerPacketsPerSecond: option(
    integer(10, 1_000_000),
    10_000,
    "With eager dissemination: limit of packets per second with a node's own updates. Above it, updates wait and share packets.",
  ),
  eagerPushesPerSecond: option(
    integer(1, 1_000_000),
    100,
    "With eager dissemination: limit of packets per second with copies for random members. A higher limit repairs losses sooner during bursts but sends more packets.",
  ),
  flapDampingMs: option(
    durationMs(0, dayMs),
    0,
    "Keeps unstable members out of the cluster. If a member fails twice within this time, this node keeps it marked as failed for 1 to 1.5 times this duration. 0 turns this off, as in HashiCorp's memberlist.",
  ),
  confirmDeaths: option(
    boolean(),
    false,
    "If another node reports a member as failed, this node at first only marks that member as suspect. The member then has time to announce that it is alive. If this node already suspects the member, it accepts the report. So one faulty node cannot mark others as failed, but some real failures are detected later.",
  ),
  gossipToTheDeadMs: option(
    durationMs(0, dayMs),
    30_000,
    "How long failed members still receive gossip, so that they can refute. Failed and left members stay listed for at least this time.",
  ),
  verifyIncoming: option(
    boolean(),
    true,
    "Refuses unencrypted messages, if this node has an encryption key. Turn this off only while you encrypt a running cluster.",
  ),
  verifyOutgoing: option(
    boolean(),
    true,
    "Encrypts outgoing messages, if this node has an encryption key. Turn this off only while you encrypt a running cluster.",
  ),
  compression: option(
    boolean(),
    true,
    "Compresses TCP streams, and also UDP packets if that makes them smaller. This uses CPU time and saves bandwidth.",
  ),
  compressedPacketBytesMin: option(
    integer(0, 65_536),
    256,
    "Smallest packet to compress, in bytes. Small packets such as pings hardly shrink. Larger ones shrink by a third to a half. 0 tries to compress all packets, as HashiCorp's memberlist does.",
  ),
  keys: option<readonly Uint8Array[]>(
    keyList(),
    [],
    "Encryption keys of 16, 24 or 32 bytes, the primary key first. With at least one key, everything is encrypted. All nodes need the same keys.",
  ),
  inboxLengthMax: option(
    integer(1, 1_048_576),
    1024,
    "How many messages about live members can wait to be handled, and how many other messages. Further messages are dropped.",
  ),
  broadcastsMax: option(
    integer(1, 1_048_576),
    65_536,
    "Limit of pending broadcasts about members, with at most one for each member. Above it, those sent most often are dropped. Full state exchanges repair the rest.",
  ),
  unfinishedStreamBytesMax: option(
    integer(wholeStreamBytes, 2 ** 40),
    96 * 1024 * 1024,
    "Limit of bytes in incomplete messages of all incoming streams together. The stream that exceeds it is refused. The process needs about three times as much memory.",
  ),
  membersMax: option(
    integer(1, 4_194_304),
    1_048_576,
    "Largest number of listed members, including failed and left ones. Further members are ignored.",
  ),
  packetBytesMax: option(
    integer(512, 65_507),
    1400,
    "Largest packet to send. It must be smaller than the MTU of the network minus 28 bytes (48 for IPv6), and other nodes must be able to receive packets of this size.",
  ),
  deadNodeReclaimMs: option(
    durationMs(0, 365 * dayMs),
    0,
    "Time after which a node at another address can use the name of a failed member. With 0, only the names of members that left are free.",
  ),
  nameTakeover: option(
    boolean(),
    true,
    "After a restart at another address, this node takes over its own name if its old address is unused: the host refuses connections and answers no pings. Other nodes get the name of a failed member that is not found at its address. If it is off, a name is taken until the failed member is removed from the list.",
  ),
  nameWaitMs: option(
    durationMs(0, dayMs),
    15_000,
    "How long a new node waits for an older one with its name to leave or fail, as in an overlapping reload. Then the members vote, and the loser shuts down. Needs `nameTakeover`.",
  ),
  requireNodeNames: option(
    boolean(),
    false,
    "Refuses to send to an address without a node name, as a join by address alone does.",
  ),
  allowedNetworks: option<readonly string[]>(
    networkList(),
    [],
    "Networks (CIDR) that the addresses of members must belong to. An empty list allows all.",
  ),
};

/** The options of `memberlistOptions`, complete and checked. Times in milliseconds. */
export type MemberlistOptions = ResolvedOptions<typeof memberlistOptions>;

/** Presets for the kind of network that a cluster runs in. Each lists the options that differ from those of "lan". */
export const memberlistProfiles = {
  lan: {},
  wan: {
    streamTimeoutMs: 30_000,
    suspicionMult: 6,
    pushPullIntervalMs: 60_000,
    probeIntervalMs: 5_000,
    probeTimeoutMs: 3_000,
    gossipIntervalMs: 500,
    gossipNodes: 4,
    gossipToTheDeadMs: 60_000,
    fastFailureDwellMs: 3_000,
    nameWaitMs: 60_000,
  },
  local: {
    streamTimeoutMs: 1_000,
    indirectChecks: 1,
    retransmitMult: 2,
    suspicionMult: 3,
    pushPullIntervalMs: 15_000,
    probeTimeoutMs: 200,
    gossipIntervalMs: 100,
    gossipToTheDeadMs: 15_000,
  },
} as const satisfies Record<string, Partial<MemberlistOptions>>;

/** "lan", "wan" or "local". */
export type MemberlistProfile = keyof typeof memberlistProfiles;

/** Checks the options, each by itself and against each other, and fills in the defaults. Throws INVALID_OPTION. */
export function resolveMemberlistOptions(given: Partial<MemberlistOptions>): MemberlistOptions {
  const options = resolveOptions(memberlistOptions, given);
  const { delegateProtocolMin: min, delegateProtocolMax: max, delegateProtocolCurrent: current } = options;
  if (options.nodeName === "") throw new SerfError("INVALID_OPTION", 'option "nodeName" must be given');
  if (min > current || current > max) {
    const found = `${min}, ${current} and ${max}`;
    const rule = 'must be between "delegateProtocolMin" and "delegateProtocolMax"';
    throw new SerfError("INVALID_OPTION", `option "delegateProtocolCurrent" ${rule}, they are ${found}`);
  }
  return options;
}

function optionalEndpoint(): OptionType<Endpoint | undefined> {
  return {
    name: "address and port",
    check: (value) => {
      const { address, port } = (value ?? {}) as { readonly address?: unknown; readonly port?: unknown };
      const canonical = typeof address === "string" ? canonicalIp(address) : undefined;
      const portFits = typeof port === "number" && Number.isInteger(port) && port >= 0 && port <= 65_535;
      return canonical !== undefined && portFits
        ? { value: { address: canonical, port, ...addressFormOf(value as AddressForm) } }
        : mustBe("an IP address and a port from 0 to 65535", JSON.stringify(value));
    },
  };
}

function keyList(): OptionType<readonly Uint8Array[]> {
  return {
    name: "list of keys",
    check: (value) => {
      if (!Array.isArray(value) || !value.every(isBytes)) {
        return { problem: "must be a list of byte arrays" };
      }
      return problemOf(() => value.forEach(validateKey)) ?? { value: value.map(copyBytes) };
    },
  };
}

function networkList(): OptionType<readonly string[]> {
  return {
    name: "list of networks",
    check: (value) => {
      if (!Array.isArray(value) || !value.every((network) => typeof network === "string")) {
        return { problem: "must be a list of networks such as 10.0.0.0/8" };
      }
      return problemOf(() => new Networks(value)) ?? { value: [...value] };
    },
  };
}

/** Runs another module's check, and returns its SerfError as the problem of an option. Undefined if it passes. */
function problemOf(check: () => void): { readonly problem: string } | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof SerfError) return { problem: `cannot be used: ${error.message}` };
    throw error;
  }
}
