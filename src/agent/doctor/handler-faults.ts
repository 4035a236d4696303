/** Examines event handlers without running them. Results name only the executable, because arguments can be secrets. */

import { execFile } from "node:child_process";
import { constants } from "node:fs";
import { access, stat } from "node:fs/promises";
import { findCommandFiles, programName } from "../../base/text/program-name.ts";
import type { Fault } from "../../rpc/examination.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import { chooseHandler } from "../runs/admission.ts";
import { whySignersUnusable } from "../runs/signers.ts";
import type { EventScript } from "../scripts/event-handler.ts";
import type { ScriptRunner } from "../scripts/script-runner.ts";

/** A queue counts as backed up from this length or age. */
const backlogThresholds = { waiting: 100, waitedMs: 10_000 };

export async function findHandlerFaults(
  scripts: readonly string[],
  runner: Pick<ScriptRunner, "failures" | "backlogs">,
): Promise<Fault[]> {
  const faults: Fault[] = [];
  for (const script of new Set(scripts)) {
    const fault = await checkHandlerFiles(script);
    const failure = runner.failures.get(script);
    if (fault !== undefined) faults.push(fault);
    if (failure !== undefined && (fault === undefined || fault.kind === "handler-unexamined"))
      faults.push({ kind: "handler-failing", detail: `${programName(script)}: ${failure}` });
  }
  for (const { script, waiting, waitedMs } of runner.backlogs()) {
    if (waiting < backlogThresholds.waiting && waitedMs < backlogThresholds.waitedMs) continue;
    const detail = `the queue behind ${programName(script)} has length ${waiting}, and is ${Math.round(waitedMs / 1000)} s old`;
    faults.push({ kind: "handler-backed-up", detail });
  }
  return faults;
}

/** Finds this node's handlers that demand a signature (`signers`) and would refuse every run. */
export async function findRefusingHandlers(scripts: readonly EventScript[], self: SerfMember): Promise<Fault[]> {
  const ofFiles = new Map<string, string | undefined>();
  const details = new Set<string>();
  for (const { filter, members, signers } of scripts) {
    if (signers === undefined || members?.matches(self) === false) continue;
    if (!ofFiles.has(signers)) ofFiles.set(signers, await whySignersUnusable(signers));
    const chosen = chooseHandler(scripts, filter.name, self);
    const reason = "problem" in chosen ? chosen.problem : ofFiles.get(signers);
    if (reason !== undefined) details.add(`run:${filter.name}: ${reason}`);
  }
  return [...details].map((detail) => ({ kind: "handler-refuses", detail }));
}

export async function checkHandlerFiles(line: string): Promise<Fault | undefined> {
  const kind = "handler-unexamined";
  if (process.platform === "win32") return { kind, detail: "handlers are not looked up on Windows" };
  const [executable, script] = findCommandFiles(line);
  if (executable === undefined)
    return /^\s*["$~]/.test(line) ? { kind, detail: "the path of a handler begins with a variable or ~" } : undefined;
  const fault = executable.includes("/") ? await checkFile(executable, true) : await checkCommand(executable);
  return fault ?? (script?.includes("/") ? checkFile(script, false) : undefined);
}

async function checkFile(path: string, mustBeExecutable: boolean): Promise<Fault | undefined> {
  try {
    await access(path, mustBeExecutable ? constants.X_OK : constants.R_OK);
    const isDirectory = mustBeExecutable && (await stat(path)).isDirectory();
    return isDirectory ? { kind: "handler-not-executable", detail: `${path} is a directory` } : undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES"
      ? { kind: "handler-not-executable", detail: `${path}: permission denied` }
      : { kind: "handler-missing", detail: `${path} does not exist` };
  }
}

/** Asks the shell whether the command exists, because it may be a shell built-in. Rejects if no shell starts. */
function checkCommand(name: string): Promise<Fault | undefined> {
  return new Promise((resolve, reject) => {
    execFile("/bin/sh", ["-c", 'command -v -- "$1"', "sh", name], (error) => {
      if (error === null) resolve(undefined);
      else if (typeof error.code !== "number") reject(error);
      else resolve({ kind: "handler-missing", detail: `${name} is not in the agent's PATH` });
    });
  });
}
