/** Feature flags that every copy of a service has in memory. A tag shows their hash, and a call exchanges them. */

import { createHash } from "node:crypto";
import { defineCall, type SerfMember, type SerfNode } from "serf-ts";

interface Flag {
  readonly name: string;
  readonly value: string;
  /** The higher version wins. If two are equal, the higher value wins. */
  readonly version: number;
}

const exchangeFlags = defineCall<Flag[], Flag[]>("exchange-flags");

export class Flags {
  private readonly node: SerfNode;
  private readonly flags = new Map<string, Flag>();

  /** The node must start with the tag `flags`, so that other copies find it. */
  constructor(node: SerfNode) {
    this.node = node;
    exchangeFlags.serve(node, (flags) => {
      this.merge(flags);
      return this.sorted();
    });
    const timer = setInterval(() => this.repair(), 1_000);
    void node.ended.then(() => clearInterval(timer));
  }

  all(): Record<string, string> {
    return Object.fromEntries([...this.flags.values()].map(({ name, value }) => [name, value]));
  }

  /** Resolves when this copy has the flags of the others that answer. At least one must, unless there is none. */
  async load(): Promise<void> {
    await this.node.joined;
    while (this.others().length > 0 && (await this.exchange(this.others())).length === 0)
      await new Promise((resolve) => setTimeout(resolve, 500));
  }

  /** Resolves with the names of the copies that have received the flag. The others get it by `repair`. */
  async set(name: string, value: string): Promise<string[]> {
    this.merge([{ name, value, version: Math.max(Date.now(), (this.flags.get(name)?.version ?? 0) + 1) }]);
    return [this.node.localMember.name, ...(await this.exchange(this.others()))].sort();
  }

  /** Publishes this copy's hash, and exchanges flags with one copy that has another. */
  private repair(): void {
    const flags = createHash("sha256").update(JSON.stringify(this.sorted())).digest("hex").slice(0, 16);
    if (this.node.tags["flags"] !== flags) this.node.updateTags({ flags }).catch(console.error);
    const differing = this.others().filter(({ tags }) => tags["flags"] !== flags);
    void this.exchange(differing.splice(Math.floor(Math.random() * differing.length), 1));
  }

  /** Resolves with the names of the members that answered. */
  private async exchange(members: readonly SerfMember[]): Promise<string[]> {
    const calls = members.map(async ({ name }) => {
      const signal = AbortSignal.timeout(10_000);
      this.merge(await exchangeFlags.callMember(this.node, name, this.sorted(), { signal }));
      return name;
    });
    return (await Promise.allSettled(calls)).flatMap((call) => (call.status === "fulfilled" ? [call.value] : []));
  }

  private merge(flags: readonly Flag[]): void {
    for (const flag of flags) {
      const { version, value } = this.flags.get(flag.name) ?? { version: 0, value: "" };
      if (flag.version > version || (flag.version === version && flag.value > value)) this.flags.set(flag.name, flag);
    }
  }

  private sorted(): Flag[] {
    return [...this.flags.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  private others(): SerfMember[] {
    const self = this.node.localMember.name;
    return this.node
      .members()
      .filter(({ name, status, tags }) => name !== self && status === "alive" && "flags" in tags);
  }
}
