import { spawnSync } from "node:child_process";

/** A failure of the install or the build. Its message has the cause and the next step. */
export class SetUpError extends Error {
  constructor(message, exitCode = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Runs a program of the set-up. Its output goes to stderr, because stdout belongs to the command. */
export function runStep({ name, advice }, program, parameters, options) {
  const { error, signal, status, stderr } = spawnSync(program, parameters, {
    stdio: ["ignore", 2, "pipe"],
    ...options,
  });
  // npm prints its own stack for an error of the network.
  process.stderr.write(String(stderr ?? "").replace(/^npm \S+ +at .*\n(npm \S+( {2,}.*| \})\n)*/gm, ""));
  if (status === 0) return;
  if (error)
    throw new SetUpError(`${name} cannot start ${program} (${error.code}). Install it, or add it to your PATH.`);
  if (signal)
    throw new SetUpError(`${name} was interrupted by ${signal}. Repeat the command.`, signal === "SIGINT" ? 130 : 1);
  throw new SetUpError(`${name} has failed with the error above. ${advice}`);
}
