/**
 * Decides whether the answer on a stream begins with the label. HashiCorp's memberlist refuses it there, and older
 * versions of serf-ts demand it. Their requests look the same. But each answers in the form that it expects, so a node
 * with a label pings the opener first.
 */

import { encodeMessage } from "../../wire/codecs.ts";
import type { Ping, StateExchange } from "../../wire/messages.ts";
import type { Deps } from "../deps.ts";
import { streamSequence } from "../probe/pings.ts";
import { StreamConversation } from "./stream-client.ts";

/** Calls `done` now, or when the returned conversation is over. In doubt it uses the label, which all serf-ts accept. */
export function decideAnswerLabel(
  deps: Deps,
  request: Ping | StateExchange,
  done: (isLabelled: boolean) => void,
): StreamConversation | undefined {
  const { allowed, options } = deps;
  const opener = options.label === "" ? undefined : openerOf(request);
  const isFromSerfTs = request.kind === "ping" && request.sequence === streamSequence;
  if (opener === undefined || isFromSerfTs || !allowed.allows(opener.address)) {
    done(opener !== undefined);
    return undefined;
  }
  const conversation: StreamConversation = new StreamConversation(deps, {
    to: { address: opener.address, port: opener.port },
    // This ping names no source, so its receiver does not ping back.
    compose: () =>
      encodeMessage({ kind: "ping", sequence: 1, node: "", sourceAddress: "", sourcePort: 0, sourceNode: "" }),
    answered: true,
    // The sender of a ping has only the rest of its probe interval.
    limitMs: options.probeTimeoutMs / (request.kind === "ping" ? 2 : 1),
    done: ({ kind }) => done(kind !== "reply" || conversation.isAnswerLabelled),
  });
  return conversation;
}

/** serf-ts lists itself first. HashiCorp's memberlist may list another member, which then stands for it. */
function openerOf(request: Ping | StateExchange) {
  if (request.kind === "push-pull") return request.nodes[0]?.state === "alive" ? request.nodes[0] : undefined;
  return request.sourcePort === 0 ? undefined : { address: request.sourceAddress, port: request.sourcePort };
}
