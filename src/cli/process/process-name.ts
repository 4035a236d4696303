import { writeFileSync } from "node:fs";

/** The standalone executable runs on Bun. */
export const isStandalone = process.versions["bun"] !== undefined;

/** In a git clone, the wrapper script `serf` passes its own path in a first argument with this prefix. */
const calledAs = "--called-as=";

/** The path by which the command was started, and its arguments. */
export function readInvocation(): { readonly path: string; readonly words: readonly string[] } {
  const [, script = "", ...words] = process.argv;
  const [first = "", ...others] = words;
  if (first.startsWith(calledAs)) return { path: first.slice(calledAs.length), words: others };
  return { path: script.endsWith(".cjs") ? "serf" : script, words };
}

/**
 * Names this process "serf" instead of "node" for `pidof`, `pgrep -x`, `pkill` and `start-stop-daemon --name`. Also
 * sets the process title, which puts the whole command line into argv[0]. `pidof` checks the name only if argv[0]
 * contains a space. The title begins with the path, for `pgrep -f`.
 */
export function nameProcess(path: string, words: readonly string[]): void {
  if (process.platform !== "linux") return;
  process.title = [path, ...words].join(" ");
  try {
    // Set the process name after the title, because the title overwrites the name with its first 15 bytes.
    writeFileSync("/proc/self/comm", "serf");
  } catch {
    // Ignore the error: without /proc, `pidof` and `pgrep` do not work anyway.
  }
}
