import { ipToBytes } from "../../../base/address.ts";
import { TokenBucket } from "../../../base/limits/token-bucket.ts";

/**
 * The most networks that have a rate limit of their own. Further networks share one limit, so forging many source
 * addresses gains nothing.
 */
const networksMax = 10_000;

interface Allowance {
  readonly bucket: TokenBucket;
  usedAtMs: number;
}

/**
 * Limits the UDP answers per second and network, because source addresses of UDP can be forged. A network is a /24 of
 * IPv4 or a /56 of IPv6, as neighbouring addresses can be forged too. The allowance of one second can be used at once.
 * Loopback is not limited, because it cannot be forged.
 */
export class RateLimiter {
  private readonly perSecond: number;
  private readonly nowMs: () => number;
  /** The allowance of each network, least recently used first. */
  private readonly networks = new Map<string, Allowance>();
  private readonly others: Allowance;

  /** A `perSecond` of 0 means no limit. */
  constructor(perSecond: number, nowMs: () => number = () => performance.now()) {
    this.perSecond = perSecond;
    this.nowMs = nowMs;
    this.others = this.createAllowance();
  }

  allows(address: string): boolean {
    if (this.perSecond === 0) return true;
    const network = networkOf(address);
    if (network === undefined) return true;
    const allowance = this.allowanceOf(network);
    allowance.usedAtMs = this.nowMs();
    return allowance.bucket.tryTake();
  }

  private allowanceOf(network: string): Allowance {
    const known = this.networks.get(network);
    if (known !== undefined) {
      this.networks.delete(network);
      this.networks.set(network, known);
      return known;
    }
    if (this.networks.size >= networksMax) {
      // Remove the oldest entry only if its token bucket has refilled, which takes a second.
      const [oldest, { usedAtMs }] = this.networks.entries().next().value!;
      if (this.nowMs() - usedAtMs < 1000) return this.others;
      this.networks.delete(oldest);
    }
    const allowance = this.createAllowance();
    this.networks.set(network, allowance);
    return allowance;
  }

  private createAllowance(): Allowance {
    const bucket = new TokenBucket({ monotonicMs: this.nowMs }, this.perSecond, this.perSecond);
    return { bucket, usedAtMs: this.nowMs() };
  }
}

/** Returns the address's /24 (IPv4) or /56 (IPv6) network, or undefined for loopback. */
function networkOf(address: string): string | undefined {
  const bytes = ipToBytes(address.replace(/%.*$/, ""));
  if (bytes === undefined) return "";
  if (bytes.length === 4) return bytes[0] === 127 ? undefined : bytes.subarray(0, 3).join(".");
  const isLoopback = bytes.every((byte, index) => byte === (index === 15 ? 1 : 0));
  return isLoopback ? undefined : bytes.subarray(0, 7).join(":");
}
