/** Copies of the `service.ts` in the current folder, as processes of this machine. */

import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";

export interface Copy {
  readonly name: string;
  readonly child: ChildProcess;
  readonly url: string;
  /** The address for joining it. */
  readonly address: string;
}

const KEY = randomBytes(32).toString("base64");

/** Starts a copy, by default on free ports, and waits until it serves. It is killed when this program exits. */
export function startCopy(name: string, settings: Readonly<Record<string, string>> = {}): Promise<Copy> {
  const child = spawn(process.execPath, ["--import", "tsx", "--import", "../shared/plain-errors.ts", "service.ts"], {
    env: { ...process.env, NAME: name, PORT: "0", BIND: "127.0.0.1:0", JOIN: "", KEY, ...settings },
    stdio: ["ignore", "pipe", "inherit"],
  });
  process.once("exit", () => child.kill("SIGKILL"));
  return new Promise((resolve, reject) => {
    child.once("exit", (code) => reject(new Error(`${name} exited with ${code}`)));
    createInterface(child.stdout).on("line", (line) => {
      console.log(line);
      const [, url, address] = /(http:\S+), cluster at (\S+)/.exec(line) ?? [];
      if (url !== undefined && address !== undefined) resolve({ name, child, url, address });
    });
  });
}

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
