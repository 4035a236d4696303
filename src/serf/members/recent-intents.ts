export type IntentKind = "join" | "leave";

interface RecentIntent {
  readonly kind: IntentKind;
  readonly lamportTime: number;
  readonly seenAtMs: number;
}

/** The limit on kept intents. It is enough for ten thousand members that join and leave within five minutes. */
const intentsMax = 65_536;
/** A full map drops this many intents at once, because finding a Map's first entry after many deletions is slow. */
const forgottenAtOnce = 4_096;

/**
 * Intents about unknown members. A node's intent can arrive before memberlist reports the node. Without this buffer the
 * intent would be lost, and every copy would be gossiped again.
 */
export class RecentIntents {
  /** In the order of `seenAtMs`, oldest first. */
  private readonly intents = new Map<string, RecentIntent>();

  get size(): number {
    return this.intents.size;
  }

  /** Keeps the intent and returns true, unless the intent already kept for this name is at least as new. */
  keep(name: string, kind: IntentKind, lamportTime: number, nowMs: number): boolean {
    const kept = this.intents.get(name);
    if (kept !== undefined && lamportTime <= kept.lamportTime) return false;
    this.intents.delete(name);
    if (this.intents.size >= intentsMax) this.forgetOldest();
    this.intents.set(name, { kind, lamportTime, seenAtMs: nowMs });
    return true;
  }

  find(name: string): { readonly kind: IntentKind; readonly lamportTime: number } | undefined {
    return this.intents.get(name);
  }

  reap(nowMs: number, maxAgeMs: number): void {
    for (const [name, intent] of this.intents) {
      if (nowMs - intent.seenAtMs <= maxAgeMs) return;
      this.intents.delete(name);
    }
  }

  private forgetOldest(): void {
    let left = forgottenAtOnce;
    for (const name of this.intents.keys()) {
      if (left-- === 0) return;
      this.intents.delete(name);
    }
  }
}
