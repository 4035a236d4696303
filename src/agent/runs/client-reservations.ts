/** Releases an RPC client's reservations when it disconnects, so that the next run need not wait for them to lapse. */

import { emptyBytes } from "../../base/bytes.ts";
import { forEachLimited } from "../../host/for-each-limited.ts";
import { causeOfReply } from "../../rpc/run-facts.ts";
import { type RunRecord, type RunRequest, runRequest } from "../../rpc/runs.ts";
import type { CachedChannels } from "./cached-channels.ts";
import { callRun } from "./run-caller.ts";

/** The most reservations that are tracked. Further ones are not released, and lapse by themselves. */
const reservationsMax = 65_536;
const concurrentReleasesMax = 64;

export class ClientReservations {
  private readonly channels: CachedChannels;
  private readonly reservations = new Map<string, { readonly client: object; readonly release: RunRequest }>();

  constructor(channels: CachedChannels) {
    this.channels = channels;
  }

  /**
   * Tracks the reservation that a request has made or released. Call it with each request and its result. A released
   * reservation is dropped, even if another client has sent the release.
   */
  recordResult(client: object, { ID, Name, Node }: RunRequest, result: RunRecord): void {
    const { Nonce } = result;
    const key = JSON.stringify([ID, Node]);
    if (causeOfReply(result).code === "released") this.reservations.delete(key);
    else if (Nonce !== "" && this.reservations.size < reservationsMax)
      this.reservations.set(key, { client, release: runRequest("release", ID, { Name, Node, Nonce }) });
  }

  release(client: object): void {
    const own = [...this.reservations].filter(([, reservation]) => reservation.client === client);
    for (const [key] of own) this.reservations.delete(key);
    void forEachLimited(own, concurrentReleasesMax, ([, { release }]) => this.send(release));
  }

  private async send(request: RunRequest): Promise<void> {
    const { channels } = this;
    if (channels.serf.state === "alive")
      await new Promise((resolve) => callRun(channels, request, emptyBytes, resolve));
  }
}
