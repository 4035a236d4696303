/** `serf site allow-ci`: lets an SSH key deploy one site, and do nothing else. */

import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { base64Decode } from "../../../base/bytes.ts";
import type { Checked } from "../../../base/options/options.ts";
import { makePrivateDirectory, replaceFile } from "../../../host/files/replace-file.ts";
import { isAvailable } from "../../../services/instances.ts";
import { readUnitConfig } from "../agent-unit.ts";
import { SetupError } from "../progress.ts";
import { expectOutOfReach } from "../rights.ts";
import { askAgent } from "../running-agent.ts";
import { type RootSetup, readInput } from "../setup.ts";
import { expectPackage, packageFolder } from "./checks.ts";

interface PublicKey {
  readonly type: string;
  readonly base64: string;
}

export async function allowCi(setup: RootSetup, service: string, keyPath: string): Promise<void> {
  const { server, progress, agentUser } = setup;
  expectPackage(setup);
  const key = parsePublicKey(await readInput(setup, keyPath, { what: "public key", bytesMax: 16 * 1024 }));
  if ("problem" in key)
    throw new SetupError(
      `cannot use the key: ${key.problem}.`,
      'Give the file of ssh-keygen whose name ends in ".pub".',
    );
  const instances = await askAgent(server, readUnitConfig(setup).options, (agent) => agent.services(service));
  const machineCount = new Set(instances.filter(isAvailable).map(({ node }) => node)).size;
  if (machineCount === 0)
    throw new SetupError(
      `no machine serves ${service}.`,
      'Check the name with "serf services", and repeat the command.',
    );

  const path = server.path("/root/.ssh/authorized_keys");
  expectOutOfReach(path, agentUser);
  // latin1 keeps every byte of the other lines.
  const text = withCiKey(existsSync(path) ? readFileSync(path, "latin1") : "", key.value, service, machineCount);
  makePrivateDirectory(dirname(path));
  await replaceFile(path, { content: Buffer.from(text, "latin1"), mode: 0o600 });
  progress.printResult(
    `The key can deploy ${service}.`,
    "In the job, run: ssh -i PRIVATE_KEY_FILE root@SERVER VERSION",
  );
}

/** Drops the key's comment, and refuses options before the key. Either could change the line that sshd reads. */
export function parsePublicKey(text: string): Checked<PublicKey> {
  if (text.includes("PRIVATE KEY")) return { problem: "it is a private key" };
  const line = text.trim();
  if (/[\r\n]/.test(line)) return { problem: "it has more than one line" };
  const [type = "", base64 = ""] = line.split(/[ \t]+/);
  const isKey = /^(ssh|ecdsa|sk)-[\w@.-]+$/.test(type) && readFields(base64Decode(base64))?.[0] === type;
  return isKey ? { value: { type, base64 } } : { problem: "it is not a whole public key in OpenSSH's format" };
}

/** A key is a list of fields, each with its length in 4 bytes, and begins with its type. Undefined if it is cut off. */
function readFields(key: Uint8Array = new Uint8Array()): string[] | undefined {
  const fields: string[] = [];
  for (let rest = Buffer.from(key); rest.length > 0;) {
    const end = rest.length < 4 ? Number.POSITIVE_INFINITY : 4 + rest.readUInt32BE();
    if (end > rest.length) return undefined;
    fields.push(rest.toString("latin1", 4, end));
    rest = rest.subarray(end);
  }
  return fields.length > 1 ? fields : undefined;
}

/**
 * Returns the text of `authorized_keys` with the key's line. If that line exists, only its number of machines changes.
 * A line needs that number only if it has flags, which can make the deploy a signed or a filtered one.
 */
function withCiKey(text: string, { type, base64 }: PublicKey, service: string, machineCount: number): string {
  const command = `command="${packageFolder}/deploy-from-ci ${service}`;
  const lines = text.split("\n");
  const at = lines.findIndex((line) => !line.trimStart().startsWith("#") && line.split(/\s+/).includes(base64));
  if (at < 0) {
    const lineFeed = text === "" || text.endsWith("\n") ? "" : "\n";
    return `${text}${lineFeed}restrict,${command}" ${type} ${base64}\n`;
  }
  const [before, after] = lines[at]!.split(command);
  if (after === undefined || !/^[ "]/.test(after))
    throw new SetupError(
      `line ${at + 1} of /root/.ssh/authorized_keys has this key for another purpose, and sshd would use only that line.`,
      `Create a key only for ${service}: ssh-keygen -t ed25519 -N '' -f ci-${service}`,
    );
  const updated = after.replace(/^ \d+(?=")/, "").replace(/^ \d+(?= )/, ` ${machineCount}`);
  return lines.with(at, before + command + updated).join("\n");
}
