import { SerfError } from "../../base/errors.ts";
import type { PluginLink, PluginNotice, RequestInput, RequestName, RequestOutput } from "../runtime/link.ts";
import type { TimerSource } from "../runtime/scheduler.ts";
import { errorOf, type FromThread, type ThreadRequest, type ToThread } from "./messages.ts";
import { ThrottledNotices } from "./throttled-notices.ts";

/** The most requests that may wait for the agent's answer at once. Further ones are refused. */
const requestsMax = 256;

interface PendingRequest {
  resolve(output: unknown): void;
  reject(error: Error): void;
}

/** The connection from a plugin's thread to its agent. */
export class AgentLink implements PluginLink {
  private readonly post: (message: FromThread) => void;
  private readonly notices: ThrottledNotices;
  private readonly pending = new Map<number, PendingRequest>();
  private lastId = 0;

  constructor(post: (message: FromThread) => void, timers: TimerSource) {
    this.post = post;
    this.notices = new ThrottledNotices(timers, (notice) => post({ kind: "notice", notice }));
  }

  request<N extends RequestName>(name: N, input: RequestInput<N>): Promise<RequestOutput<N>> {
    if (this.pending.size >= requestsMax)
      return Promise.reject(new SerfError("PLUGIN_BUSY", `${requestsMax} requests wait for an answer already`));
    this.lastId += 1;
    const id = this.lastId;
    return new Promise((resolve, reject) => {
      // Throws if the input cannot be cloned, for instance if it contains a function.
      this.post({ kind: "request", id, name, input } as ThreadRequest);
      this.pending.set(id, { resolve: resolve as (output: unknown) => void, reject });
    });
  }

  notify(notice: PluginNotice): void {
    this.notices.notify(notice);
  }

  flush(): void {
    this.notices.flush();
  }

  receive(message: Extract<ToThread, { kind: "granted" | "refused" }>): void {
    const pending = this.pending.get(message.id);
    this.pending.delete(message.id);
    if (message.kind === "granted") pending?.resolve(message.output);
    else pending?.reject(errorOf(message.error));
  }
}
