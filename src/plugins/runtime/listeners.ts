/** The event listeners and query answerers of a plugin. */

import { SerfError } from "../../base/errors.ts";
import { orList } from "../../base/text/or-list.ts";
import type {
  PluginMember,
  PluginMemberEvent,
  PluginQueries,
  PluginQuery,
  PluginSignal,
  PluginUserEvent,
} from "../plugin.ts";
import type { PluginOccurrence } from "./link.ts";

export type MembersListener = (members: readonly PluginMember[], kind: PluginMemberEvent) => void;
export type Answerer = Parameters<PluginQueries["answer"]>[1];

interface Listener<K, F> {
  readonly to: K | "*";
  readonly call: F;
}

const memberKinds: readonly (PluginMemberEvent | "*")[] = [
  "member-join",
  "member-leave",
  "member-failed",
  "member-update",
  "member-reap",
  "*",
];

export class PluginListeners {
  private readonly members = new Set<Listener<PluginMemberEvent, MembersListener>>();
  private readonly users = new Set<Listener<string, (event: PluginUserEvent) => void>>();
  private readonly signals = new Set<Listener<PluginSignal, (signal: PluginSignal) => void>>();
  private readonly answerers = new Map<string, Answerer>();
  private readonly answeringChanged: (names: readonly string[]) => void;

  constructor(answeringChanged: (names: readonly string[]) => void) {
    this.answeringChanged = answeringChanged;
  }

  onMembers(kind: PluginMemberEvent | "*", listener: MembersListener): () => void {
    if (!memberKinds.includes(kind))
      throw new SerfError("PLUGIN_INVALID", `onMembers takes ${orList(memberKinds)}, and not ${JSON.stringify(kind)}`);
    return add(this.members, { to: kind, call: listener });
  }

  onUser(name: string, listener: (event: PluginUserEvent) => void): () => void {
    expectName("onUser", name);
    return add(this.users, { to: name, call: listener });
  }

  onSignal(listener: (signal: PluginSignal) => void): () => void {
    return add(this.signals, { to: "*", call: listener });
  }

  /** Registers the function that answers the queries of one name. Throws PLUGIN_IN_USE if the name has an answerer. */
  answer(name: string, answerer: Answerer): () => void {
    expectName("answer", name);
    if (this.answerers.has(name))
      throw new SerfError("PLUGIN_IN_USE", `the query "${name}" is answered by this plugin already`);
    this.answerers.set(name, answerer);
    this.answeringChanged([...this.answerers.keys()]);
    return () => {
      if (this.answerers.get(name) !== answerer) return;
      this.answerers.delete(name);
      this.answeringChanged([...this.answerers.keys()]);
    };
  }

  /** Returns one function for each matching listener, so that the caller can catch each listener's error separately. */
  callsFor(occurrence: PluginOccurrence): (() => unknown)[] {
    switch (occurrence.kind) {
      case "members":
        return matching(this.members, occurrence.event).map((call) => () => call(occurrence.members, occurrence.event));
      case "user":
        return matching(this.users, occurrence.event.name).map((call) => () => call(occurrence.event));
      case "signal":
        return matching(this.signals, occurrence.signal).map((call) => () => call(occurrence.signal));
    }
  }

  /** Resolves to undefined if no answerer has that name. */
  async answerTo(query: PluginQuery): Promise<Uint8Array | string | undefined> {
    return this.answerers.get(query.name)?.(query);
  }
}

function expectName(method: string, name: string): void {
  if (typeof name !== "string") throw new SerfError("PLUGIN_INVALID", `${method} takes a name as its first argument`);
}

function add<T>(listeners: Set<T>, listener: T): () => void {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}

function matching<K, F>(listeners: ReadonlySet<Listener<K, F>>, what: K): F[] {
  return [...listeners].filter(({ to }) => to === "*" || to === what).map(({ call }) => call);
}
