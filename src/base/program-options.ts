/** How plugins and checks run programs. */

/** The result of `run` or `shell`. */
export interface ProcessResult {
  /** Null if a signal ended the program. */
  readonly exitCode: number | null;
  readonly signal: string | null;
  /** Standard output and error, each limited to the first 64 KiB. */
  readonly stdout: string;
  readonly stderr: string;
  readonly timedOut: boolean;
}

/** How to run a program. */
export interface RunOptions {
  readonly cwd?: string;
  /** Variables to add to the agent's environment. */
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string | Uint8Array;
  /** After this time the program gets SIGTERM, and five seconds later SIGKILL. Default: 30 s. */
  readonly timeoutMs?: number;
  /** Keeps the last 64 KiB of each output instead of the first. */
  readonly keepsEnd?: boolean;
}

/** How to start a long-running program. */
export interface StartOptions extends Omit<RunOptions, "input" | "timeoutMs" | "keepsEnd"> {
  /** Copies the program's output to the agent's standard output, byte by byte. The plugin then receives no lines. */
  readonly toStandardOutput?: boolean;
}
