/** The configuration file of a load balancer. It never gets a text that the program's check refuses. */

import { readFile } from "node:fs/promises";
import { type CheckedFile, writeFileChecked } from "../files/checked-file.ts";
import type { BalancerKind, Verdict } from "./program.ts";

type ConfigFile = Pick<BalancerKind<never>, "program" | "config" | "mode">;

export function readConfigFile({ config }: ConfigFile): Promise<string | undefined> {
  return readFile(config, "utf8").catch(() => undefined);
}

/** See `Surroundings.write`. With `hasWorked`, a complaint that the live file gets too is about the other files. */
export async function writeConfigFile(
  { program, config, mode, warn }: ConfigFile & Required<Pick<CheckedFile, "warn">>,
  content: string,
  hasWorked: boolean,
  prepare: (verdict: Verdict) => Promise<void>,
): Promise<void> {
  const check = async (path: string): Promise<string | undefined> => {
    const { problem, ...verdict } = await program.check(path);
    if (problem !== undefined && !(hasWorked && problem === (await program.check(config)).problem)) return problem;
    await prepare(verdict);
    return undefined;
  };
  const outcome = await writeFileChecked({ path: config, content, check, warn, ...(mode && { mode }) }).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.syscall !== undefined)
        error.message = `cannot write ${config}: ${error.message}. The agent needs room and rights in its folder`;
      throw error;
    },
  );
  if (outcome.kind === "refused") throw new Error(`${program.title} refuses the new configuration: ${outcome.problem}`);
}
