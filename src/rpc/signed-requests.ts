/**
 * The text that an operator signs to order a run. Caller and target each build it from the request. Neither parses it.
 *
 * Each target gives the caller a random nonce, which is valid for one run. The request has a ticket for each target:
 * the hash of the target's name and nonce. So a request cannot be replayed or used elsewhere, and needs no clock.
 */

import { createHash } from "node:crypto";
import type { RunRequest } from "./runs.ts";

/** The namespace for `ssh-keygen`, so that a signature made for git or for a file is not valid for a run. */
export const signatureNamespace = "serf-run";
/** The tickets of this many targets take 64 KiB, which is half of the size limit of a run's request. */
export const signedTargetsMax = 4_096;
const ticketBytes = 16;

export function sha256Hex(bytes: Uint8Array): string {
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

/**
 * Returns the text to sign, with every field that decides what a target runs, and how. It omits `HeldMs`, which grows
 * after the signing. It also omits `Deploy.Rollback`, because agents of 1.1.0 sign and verify the text without it.
 */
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
    Tickets: sha256Hex(request.Tickets),
    Deploy: Deploy && [Deploy.Service, Deploy.Version, Deploy.Force],
    Restart: Deploy?.Restart,
  });
}
