/** Signs an order with `ssh-keygen`. It is loaded on demand, because node:crypto would slow the start of every command. */

import { homedir } from "node:os";
import { concatBytes } from "../../base/bytes.ts";
import { SerfError } from "../../base/errors.ts";
import { hashOf, orderText, signatureNamespace, signedTargetsMax, ticketOf } from "../../rpc/run-orders.ts";
import type { RunRequest } from "../../rpc/runs.ts";
import { sshKeygen } from "../../rpc/ssh-keygen.ts";

/** Returns the request with its signature for these targets. Rejects with INVALID_OPTION. */
export async function signRun(
  request: RunRequest,
  payload: Uint8Array,
  targets: readonly Pick<RunRequest, "Node" | "Nonce">[],
  key: string,
): Promise<RunRequest> {
  if (targets.length > signedTargetsMax)
    throw new SerfError("INVALID_OPTION", `a signed run has at most ${signedTargetsMax} targets. Split it by -tag`);
  const Tickets = concatBytes(...targets.map(({ Node, Nonce }) => ticketOf(Node, Nonce)));
  return signRequest({ ...request, PayloadHash: hashOf(payload), Tickets }, key);
}

export async function signRequest(request: RunRequest, key: string): Promise<RunRequest> {
  // A shell leaves the tilde in -sign=~/.ssh/id_ed25519.
  const path = key.replace(/^~(?=\/)/, () => homedir());
  const signed = await sshKeygen(["sign", "-f", path, "-n", signatureNamespace], orderText(request));
  if ("problem" in signed) throw new SerfError("INVALID_OPTION", `cannot sign with ${key}: ${signed.problem}`);
  return { ...request, Signature: signed.output };
}
