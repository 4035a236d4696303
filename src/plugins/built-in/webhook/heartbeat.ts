import { messageOf } from "../../../base/errors.ts";
import type { PluginContext } from "../../plugin.ts";
import { readBodyStart, readHttp } from "../../system.ts";
import type { WebhookOptions } from "./options.ts";
import { routeByProxy } from "./proxy-route.ts";

/**
 * The monitor expects a request every minute. A request that is due waits up to 2 s for the next review of the
 * services, so the interval is that much shorter.
 */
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

  /**
   * Call it after each review of the services. The heartbeat has no timer that sends by itself, so it stops if the
   * reviews hang, and the monitor raises its alarm.
   */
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
    const headers = { "User-Agent": "serf-ts" };
    const request = { url: options.heartbeat, headers, timeoutMs, signal, route: routeByProxy };
    this.problem = await readHttp(request, async (response) => {
      const { statusCode: status = 0 } = response;
      const body = String(await readBodyStart(response, 64)).trim();
      // For a check that does not exist, Healthchecks.io answers with this body and the status 200.
      if (body === "OK (not found)") return "the monitor does not know this check. Correct the URL";
      return status < 300 ? undefined : `HTTP ${status}`;
    }).catch(messageOf);
    if (this.problem === undefined) this.sent += 1;
    this.changed();
    return this;
  }
}
