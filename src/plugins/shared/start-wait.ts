import { notJoinedText } from "../../base/join-state.ts";
import type { PluginContext } from "../plugin.ts";

type Surroundings = Pick<PluginContext, "members" | "scheduler">;

/** Decides how long a file from before the start stays. Its servers are better than an empty list. */
export class StartWait {
  private readonly context: Surroundings;
  private readonly waitMs: number;
  private isOver = false;

  /** With a `waitMs` of 0, no file stays. */
  constructor(context: Surroundings, waitMs: number) {
    this.context = context;
    this.waitMs = waitMs;
  }

  /** Calls `update` when the time is over. The end of a join is a change of the members. */
  begin(update: () => void): void {
    this.context.scheduler.after(this.waitMs, () => {
      this.isOver = true;
      update();
    });
  }

  /** Returns the status for operators if an existing file stays. `isOwn`: this run of the plugin has written it. */
  reasonToKeep(isOwn: boolean): string | undefined {
    const { members } = this.context;
    if (this.waitMs === 0) return undefined;
    if (members.self().isJoining && !isOwn) return `as before: the agent ${notJoinedText()}`;
    return this.isOver || members.list().length > 1 ? undefined : "as before: no other member is known yet";
  }
}
