/**
 * What an operator signs. Caller and target each build the text from the request, so nobody parses it.
 *
 * Each target gives the caller a random nonce, and accepts it for one run. The request has a ticket for each target: the
 * hash of its name and nonce. So it cannot be used again or elsewhere, and no clock is needed.
 */

import { createHash } from "node:crypto";
import type { RunRequest } from "./runs.ts";

/** Keeps these signatures apart from those for git or files. */
export const signatureNamespace = "serf-run";
/** The tickets of this many targets fill half of a request. */
export const signedTargetsMax = 4_096;
const ticketBytes = 16;

export function hashOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

export function ticketOf(node: string, nonce: string): Uint8Array {
  return createHash("sha256")
    .update(JSON.stringify([node, nonce]))
    .digest()
    .subarray(0, ticketBytes);
}

export function hasTicket({ Nonce, Tickets }: RunRequest, node: string): boolean {
  const own = Buffer.from(ticketOf(node, Nonce));
  for (let at = 0; at < Tickets.length; at += ticketBytes)
    if (own.equals(Tickets.subarray(at, at + ticketBytes))) return true;
  return false;
}

/** Has every field that decides what a target runs, and how. `HeldMs` grows after the signing, so it is not here. */
export function signedText(request: RunRequest): string {
  const { DrainMs, HealthTimeoutMs, ID, Name, PayloadHash, RestartTimeoutMs, Targets, TimeoutMs, User } = request;
  const { Action, Deploy } = request;
  if (Action === "cancel" || Action === "stop") return JSON.stringify({ Order: Action, ID });
  const limits = { DrainMs, HealthTimeoutMs, RestartTimeoutMs, TimeoutMs };
  return JSON.stringify({
    Order: "run",
    ID,
    Name,
    PayloadHash,
    ...limits,
    Targets,
    User,
    Tickets: hashOf(request.Tickets),
    Deploy: Deploy && [Deploy.Service, Deploy.Version, Deploy.Force],
  });
}
