import { messageOf } from "../../../base/errors.ts";
import type { PluginContext } from "../../plugin.ts";
import { readBodyStart, readHttp } from "../../system.ts";
import type { WebhookOptions } from "./options.ts";

/** Just under a minute, because the request waits for the next review of the services. */
const intervalMs = 58_000;
const timeoutMs = 10_000;

/** Requests the URL of a monitor, which raises an alarm when the requests stop. */
export class Heartbeat {
  readonly name = "heartbeat";
  sent = 0;
  /** Why the last request failed. It does not contain the URL. */
  problem: string | undefined;
  private readonly context: PluginContext<WebhookOptions>;
  private readonly changed: () => void;
  private isDue = true;

  constructor(context: PluginContext<WebhookOptions>, changed: () => void) {
    this.context = context;
    this.changed = changed;
  }

  /** Call it after each review of the services. So a plugin that has stopped watching sends nothing. */
  sendIfDue(): void {
    if (!this.isDue) return;
    const { scheduler } = this.context;
    this.isDue = false;
    scheduler.after(intervalMs, () => {
      this.isDue = true;
    });
    scheduler.after(0, async () => void (await this.send()));
  }

  /** Never rejects. */
  async send(): Promise<this> {
    const { options, signal } = this.context;
    const request = { url: options.heartbeat, headers: { "User-Agent": "serf-ts" }, timeoutMs, signal };
    this.problem = await readHttp(request, async (response) => {
      const { statusCode: status = 0 } = response;
      const body = String(await readBodyStart(response, 64)).trim();
      // Healthchecks.io answers so, with status 200, for a check that does not exist.
      if (body === "OK (not found)") return "the monitor does not know this check. Correct the URL";
      return status < 300 ? undefined : `HTTP ${status}`;
    }).catch(messageOf);
    if (this.problem === undefined) this.sent += 1;
    this.changed();
    return this;
  }
}
