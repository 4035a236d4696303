/** Pure functions that decide whether a run may use a handler on this node. */

import { nearestWord } from "../../base/text/nearest-word.ts";
import { describeCaller } from "../../rpc/runs.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import { type EventScript, hasCommand } from "../scripts/event-handler.ts";
import type { Reservation } from "./handler-reservations.ts";
import type { StoredRun } from "./run-records.ts";

/** Returns the handler `run:NAME` that applies to this node, or the reason to refuse the run. */
export function chooseHandler(
  scripts: readonly EventScript[],
  name: string,
  self: SerfMember,
): { readonly handler: EventScript } | { readonly problem: string; readonly code?: "no-handler" } {
  const all = scripts.filter(({ filter }) => filter.event === "run");
  const named = all.filter(({ filter }) => filter.name === name);
  if (named.length === 0) {
    const meant = name.replace(/^run:/, "");
    const nearest = nearestWord(
      meant,
      all.map(({ filter }) => filter.name),
    );
    if (nearest !== undefined) return { problem: `no handler run:${name}. Did you mean "${nearest}"?` };
    return { problem: `no handler run:${name}. Add -event-handler=run:${meant}=SCRIPT`, code: "no-handler" };
  }
  const [handler, second] = named.filter(({ members }) => members?.matches(self) ?? true);
  if (handler === undefined) return { problem: `the tags of the handler run:${name} do not match this node` };
  if (second !== undefined) return { problem: `several handlers run:${name} apply. Keep one` };
  return hasCommand(handler)
    ? { handler }
    : { problem: `the handler run:${name} has no script. Write -event-handler=run:${name}=SCRIPT` };
}

/** Returns the file of signers of the handler `run:NAME`, if it has one. */
export function findSignersFile(scripts: readonly EventScript[], name: string): string | undefined {
  return scripts.find(({ filter, signers }) => filter.name === name && signers)?.signers;
}

export interface HandlerClaim {
  readonly id: string;
  readonly name: string;
  readonly concurrency: number;
  /** The service, if the run is a deploy. */
  readonly service?: string | undefined;
  /**
   * `sinceMs` is when the run reserved the handler, and `nowMs` is the current time. Both are by this node's wall
   * clock.
   */
  readonly sinceMs: number;
  readonly nowMs: number;
}

/** Returns the reason for a refusal if other runs occupy the handler, or another deploy occupies the service. */
export function whyOccupied(
  claim: HandlerClaim,
  runs: readonly StoredRun[],
  reservations: readonly Reservation[],
): string | undefined {
  const hasHandler = ({ id, name }: Reservation | StoredRun) => id !== claim.id && name === claim.name;
  const hasService = ({ id, deploy }: Reservation | StoredRun) =>
    id !== claim.id && deploy && deploy.service === claim.service;
  return (
    describeConflict(claim, runs.filter(hasHandler), reservations.filter(hasHandler)) ??
    describeConflict({ ...claim, concurrency: 1 }, runs.filter(hasService), reservations.filter(hasService))
  );
}

function describeConflict(
  claim: HandlerClaim,
  runs: readonly StoredRun[],
  reservations: readonly Reservation[],
): string | undefined {
  const busy = runs.filter(({ phase, survivors }) => phase !== "done" || survivors);
  const held = reservations.filter((reservation) => !busy.some(({ id }) => id === reservation.id));
  if (busy.length + held.length >= claim.concurrency) {
    const [first] = held;
    const named = busy.map(({ id, survivors }) =>
      survivors ? `${id}, which has left ${survivors.names} running` : id,
    );
    if (busy.length > 0 || first === undefined) return `busy with run ${named.join(", ")}`;
    return `held by the rolling run ${first.id} of ${describeCaller({ From: first.from, Signer: first.signer, User: first.user })}`;
  }
  // Another run may have started its script while this run's reservation had lapsed. Continuing this run would then
  // replace a newer version with an older one.
  const later = runs.find((run) => run.scriptMs > claim.sinceMs && run.scriptMs <= claim.nowMs);
  return later === undefined || claim.concurrency > 1 ? undefined : `overtaken by run ${later.id}`;
}
