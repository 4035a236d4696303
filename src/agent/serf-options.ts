import type { Endpoint } from "../base/address.ts";
import { SerfError } from "../base/errors.ts";
import { readMemoryLimit } from "../host/processes/process-limits.ts";
import { type MemberlistOptions, memberlistOptions } from "../memberlist/options.ts";
import type { SerfOptions } from "../serf/options.ts";
import type { AgentConfig } from "./config/config.ts";
import { resolveTiming } from "./options/timing.ts";
import type { RestoredState } from "./state-files.ts";

/** Enough for the largest message that a stream can contain. */
const oneMessageBytes = 21 * 1024 * 1024;
/**
 * The periods within which an agent coalesces member events, and likewise user events. A node without an agent reports
 * each event at once by default.
 */
const coalescePeriodMs = 3000;
const quiescentPeriodMs = 1000;
/** The minimum that the membership layer accepts. */
const fastFailureDwellMsMin = 1000;

/** Converts an agent's configuration to the options of its node. Throws INVALID_OPTION. */
export function createSerfOptions(
  config: AgentConfig,
  { tags, keys }: RestoredState,
  advertise: Endpoint,
): Partial<SerfOptions> {
  if (keys.length > 0 && config.verifyIncoming && !config.verifyOutgoing)
    throw new SerfError(
      "INVALID_OPTION",
      "With encrypt_verify_outgoing off, the agent would refuse what its peers send",
      {
        hint: "Turn off encrypt_verify_incoming too.",
      },
    );
  return {
    nodeName: config.nodeName,
    allowUnencryptedCalls: config.allowUnencryptedCalls,
    validateNodeNames: config.validateNodeNames,
    tags,
    protocolVersion: config.protocolVersion,
    broadcastTimeoutMs: config.broadcastTimeoutMs,
    coalesce: config.coalesce,
    coalescePeriodMs,
    quiescentPeriodMs,
    userCoalescePeriodMs: coalescePeriodMs,
    userQuiescentPeriodMs: quiescentPeriodMs,
    reconnectIntervalMs: config.reconnectIntervalMs,
    reconnectTimeoutMs: config.reconnectTimeoutMs,
    tombstoneTimeoutMs: config.tombstoneTimeoutMs,
    disableCoordinates: config.disableCoordinates,
    snapshotPath: config.snapshotPath,
    rejoinAfterLeave: config.rejoinAfterLeave,
    replayOnRejoin: config.replay,
    userEventBytesMax: config.userEventBytesMax,
    eventBufferLength: config.eventBufferLength,
    eventOrderWaitMs: config.eventOrderWaitMs,
    eventsPerSecond: config.eventsPerSecond,
    eventsWaitingMax: config.eventsWaitingMax,
    queryBytesMax: config.queryBytesMax,
    queryResponseBytesMax: config.queryResponseBytesMax,
    resolveNameConflicts: !config.disableNameResolution,
    memberlist: {
      ...resolveTiming(config),
      advertise,
      label: config.label,
      compression: config.compression,
      compressedPacketBytesMin: config.compressedPacketBytesMin,
      dissemination: config.dissemination,
      fallbackStreamsMax: config.fallbackStreamsMax,
      flapDampingMs: config.flapDampingMs,
      confirmDeaths: config.confirmDeaths,
      fastFailure: config.fastFailure,
      fastFailureStreams: config.fastFailureStreams,
      fastFailureIntervalMs: config.fastFailureIntervalMs,
      fastFailureConfirmations: config.fastFailureConfirmations,
      fastFailureTruceMs: config.fastFailureTruceMs,
      ...fastFailureDwell(config),
      keys,
      verifyIncoming: config.verifyIncoming,
      verifyOutgoing: config.verifyOutgoing,
      ...limitUnfinishedStreams(readMemoryLimit()),
    },
  };
}

/**
 * Limits the memory for unfinished streams to an eighth of the memory limit. The default could exceed the memory of a
 * small container.
 */
function limitUnfinishedStreams(memoryBytes: number | undefined): Partial<MemberlistOptions> {
  if (memoryBytes === undefined) return {};
  const { default: usual } = memberlistOptions.unfinishedStreamBytesMax;
  return { unfinishedStreamBytesMax: Math.max(oneMessageBytes, Math.min(usual, Math.floor(memoryBytes / 8))) };
}

/** Returns nothing if `fast_failure_dwell` is 0 (not set), so that the value of the profile applies. */
function fastFailureDwell({
  fastFailureDwellMs,
}: AgentConfig): Pick<MemberlistOptions, "fastFailureDwellMs"> | undefined {
  return fastFailureDwellMs === 0
    ? undefined
    : { fastFailureDwellMs: Math.max(fastFailureDwellMs, fastFailureDwellMsMin) };
}
