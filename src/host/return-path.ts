import { connect } from "node:net";
import type { Endpoint } from "../base/address.ts";
import type { Clock } from "../base/host.ts";

const limitMs = 2_500;
const pauseMs = 10_000;

/** Calls `done` once: with true if the machine of `to` has answered a connection from the local address `from`. */
export type PathTest = (from: string, to: Endpoint, done: (isAnswered: boolean) => void) => void;

/** A refusal is an answer too, and the kernel accepts connections for a process that is slow or stopped. */
export const testByConnection: PathTest = (from, to, done) => {
  const socket = connect({ host: to.address, port: to.port, localAddress: from, timeout: limitMs }).unref();
  let isAnswered = false;
  socket.once("connect", () => {
    isAnswered = true;
    socket.destroy();
  });
  socket.on("error", ({ code }: NodeJS.ErrnoException) => {
    isAnswered = code === "ECONNREFUSED";
  });
  socket.once("timeout", () => socket.destroy());
  socket.once("close", () => done(isAnswered));
};

/** Finds out whether answers of a member get back to one address of this machine. Missing acks have other causes too. */
export class ReturnPath {
  readonly address: string;
  /** The result of the latest test. */
  works: boolean | undefined;
  /** The member that did not answer. Others may be on the network of the address, so only its answer counts. */
  silentMember: Endpoint | undefined;
  private readonly test: PathTest;
  private readonly clock: Clock;
  private nextMs = Number.NEGATIVE_INFINITY;

  constructor(address: string, test: PathTest, clock: Clock, silentMember?: Endpoint) {
    this.address = address;
    this.silentMember = silentMember;
    this.test = test;
    this.clock = clock;
  }

  /** Begins a test, unless the last one is recent. Calls `changed` later if it has another result. */
  refresh(latestMember: Endpoint, changed: () => void): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs < this.nextMs) return;
    this.nextMs = nowMs + pauseMs;
    const member = this.silentMember ?? latestMember;
    this.test(this.address, member, (isAnswered) => {
      this.silentMember = isAnswered ? undefined : member;
      if (isAnswered === this.works) return;
      this.works = isAnswered;
      changed();
    });
  }
}
