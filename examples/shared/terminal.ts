import { createInterface } from "node:readline";

/** Reads the lines that the user types, until Ctrl-C or the end of the input. */
export function openTerminal(prompt: string) {
  const lines = createInterface({ input: process.stdin, output: process.stdout, prompt });
  let isOpen = true;
  lines.on("close", () => (isOpen = false));
  lines.on("SIGINT", () => lines.close());
  return {
    lines,
    /** The input can end while a line is being handled. Node then throws at a prompt. */
    prompt(keepsCursor = false): void {
      if (isOpen) lines.prompt(keepsCursor);
    },
  };
}
