/**
 * The handlers that rolling runs have reserved on this node. A reservation is not a cluster-wide lock: each target
 * decides for itself. A reservation lapses unless its caller renews it.
 */

import { runReservationMs } from "../../rpc/runs.ts";
import type { StoredRun } from "./run-records.ts";

/**
 * The most reservations that are kept. Lapsed reservations are removed only at this limit, because their caller may
 * still renew them.
 */
const reservationsMax = 256;

export interface Reservation {
  readonly id: string;
  readonly name: string;
  readonly user: string;
  readonly from: string;
  readonly targets: number;
  readonly scope?: StoredRun["scope"];
  readonly deploy?: StoredRun["deploy"];
  /** The secret with which a request proves that it comes from the run's caller. */
  readonly nonce: string;
  /** When the reservation was made, in milliseconds since 1970. */
  readonly sinceMs: number;
  signer: string;
  /**
   * Whether the reservation keeps other runs out. If the handler has signers, only a signed reservation does, because
   * otherwise any member could block the handler.
   */
  blocksOtherRuns: boolean;
  /**
   * Whether a signed request may use `nonce`. True only if this process generated the nonce, and no script has started
   * with it. So a signed request works once, and cannot be replayed after a restart of the agent.
   */
  takesSignedRequest: boolean;
  /** The URLs that passed at the start of the deploy. Later, the deploy's script on another member may break them. */
  passingUrls?: readonly string[];
}

export class HandlerReservations {
  private readonly nowMs: () => number;
  /** By the ID of the run, least recently renewed first. */
  private readonly reservations = new Map<string, { readonly reservation: Reservation; readonly untilMs: number }>();

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  /** Returns the reservation of a run, even if it has lapsed. */
  get(id: string): Reservation | undefined {
    return this.reservations.get(id)?.reservation;
  }

  /** Returns the reservations that keep other runs out now. */
  listActive(): Reservation[] {
    return [...this.reservations.values()].flatMap(({ reservation, untilMs }) =>
      reservation.blocksOtherRuns && this.nowMs() < untilMs ? reservation : [],
    );
  }

  isActive(id: string): boolean {
    return this.listActive().some((reservation) => reservation.id === id);
  }

  /** Adds or renews a reservation. */
  addOrRenew(reservation: Reservation): void {
    this.reservations.delete(reservation.id);
    this.reservations.set(reservation.id, { reservation, untilMs: this.nowMs() + runReservationMs });
    if (this.reservations.size <= reservationsMax) return;
    const live = new Set(this.listActive());
    const all = [...this.reservations.values()].map((entry) => entry.reservation);
    this.reservations.delete((all.find((one) => !live.has(one)) ?? all[0]!).id);
  }

  release(id: string): void {
    this.reservations.delete(id);
  }
}
