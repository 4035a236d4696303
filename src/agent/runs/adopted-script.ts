/** Follows a script that was started before the agent restarted, and has outlived it. See `lasting-script`. */

import { setTimeout as sleep } from "node:timers/promises";
import { endSession, isRunning, type ProcessFacts } from "../../host/processes/processes.ts";
import { type LastingFiles, readNotes } from "../scripts/lasting-script.ts";
import { describeExit, type ScriptResult, stopGraceMsDefault } from "../scripts/script-process.ts";

const pollMs = 100;
/** How long to wait for the keeper (see `lasting-script`). It writes its file when the script's output has closed. */
const keeperMs = 200;

export type ScriptEnding = Pick<ScriptResult, "exitCode" | "problem" | "survives" | "session">;

export interface FollowedScript {
  /** Resolves to undefined if the script is gone without an exit code. */
  readonly ended: Promise<ScriptEnding | undefined>;
  resume(): void;
  /** Stops the script. Returns false if it had already ended. */
  stop(): boolean;
  unref(): void;
}

/** Polls until the script has ended. `leader` is the script's parent shell, or undefined if that cannot be running. */
export function adoptScript(files: LastingFiles | undefined, leader: ProcessFacts | undefined): FollowedScript {
  const left = new AbortController();
  const runs = (): boolean => leader !== undefined && isRunning(leader);
  let stopped: Promise<boolean> | undefined;
  const follow = async (): Promise<ScriptEnding | undefined> => {
    while (runs() && stopped === undefined && !left.signal.aborted) await sleep(pollMs, undefined, { ref: false });
    if (stopped !== undefined && !(await stopped))
      return { exitCode: undefined, problem: undefined, survives: true, session: leader?.pid };
    await sleep(keeperMs);
    const ending = files && readNotes(files).ending;
    return ending && { exitCode: ending.code ?? undefined, problem: describeExit(ending.code, ending.signal) };
  };
  return {
    ended: follow(),
    resume: () => undefined,
    stop: () => {
      if (runs()) stopped ??= endSession(leader!.pid, stopGraceMsDefault, left.signal);
      return stopped !== undefined;
    },
    unref: () => left.abort(),
  };
}
