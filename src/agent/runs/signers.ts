/** Verifies the signature of an order against a file of allowed signers, as git does. */

import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeFileFailure } from "../../host/file-failure.ts";
import { readTextFile } from "../../host/read-file.ts";
import { signatureNamespace } from "../../rpc/run-orders.ts";
import { sshKeygen } from "../../rpc/ssh-keygen.ts";

export type Verification = { readonly signer: string } | { readonly problem: string };

const keygenMs = 10_000;
/** A line of authorized_keys, which lacks the name in front. */
const bareKey = /^[ \t]*(ssh-|ecdsa-|sk-)\S+[ \t]+AAAA/m;

/** Never rejects. It reads the file each time, so a change takes effect at once. */
export async function verifyOrder(signersPath: string, order: string, signature: string): Promise<Verification> {
  if (signature === "") return { problem: "the handler runs only signed orders. Use -sign KEY" };
  let folder: string | undefined;
  try {
    const read = readTextFile(signersPath);
    if ("problem" in read) return { problem: `${signersPath}: ${read.problem}` };
    // In memory if possible, so that a full disk does not lock the operator out.
    folder = await mkdtemp("/dev/shm/serf-ts-").catch(() => mkdtemp(join(tmpdir(), "serf-ts-")));
    const [signers, signatureFile] = [join(folder, "signers"), join(folder, "signature")];
    await Promise.all([writeFile(signers, read.text.replace(/\r\n?/g, "\n")), writeFile(signatureFile, signature)]);
    const files = ["-f", signers, "-s", signatureFile];
    const found = await sshKeygen(["find-principals", ...files], "", keygenMs);
    if ("output" in found) return await verifyAs(found.output.split("\n").filter(Boolean), files, order);
    if (!found.problem.includes("No principal matched")) return found;
    const hint = bareKey.test(read.text) ? ". A line there lacks the signer's name before its key" : "";
    return { problem: `the key is not in ${signersPath}, or is not valid now${hint}` };
  } catch (error) {
    return { problem: `cannot check the signers: ${describeFileFailure(error)}` };
  } finally {
    if (folder !== undefined) await rm(folder, { recursive: true, force: true }).catch(() => undefined);
  }
}

async function verifyAs(names: readonly string[], files: readonly string[], order: string): Promise<Verification> {
  let problem = "no name";
  for (const signer of names) {
    const verified = await sshKeygen(["verify", ...files, "-n", signatureNamespace, "-I", signer], order, keygenMs);
    if ("output" in verified) return { signer };
    problem = verified.problem;
  }
  return { problem: `the signature does not fit the order: ${problem.replace(/\S*serf-ts-\w+[/\\]/g, "")}` };
}
