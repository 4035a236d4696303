/** The variables of templates. They are plain data, and unknown names cause an error instead of an empty text. */

import { formatEndpoint } from "../../base/address.ts";
import { nearestWord } from "../../base/nearest-word.ts";
import type { ServiceInstance } from "../../base/service-instance.ts";
import { type ServiceProvider, servicesOf } from "../../base/services.ts";
import type { PluginMember, PluginMembers } from "../plugin.ts";

/** A template uses a name that does not exist. */
export class UnknownName extends Error {
  readonly unknown: string;

  constructor(unknown: string, what: string, known: readonly string[]) {
    const nearest = nearestWord(unknown, known);
    super(
      `${what} has no "${unknown}"${nearest === undefined ? `, but ${known.join(", ")}` : `, did you mean "${nearest}"?`}`,
    );
    this.unknown = unknown;
  }
}

/** Names that JSON.stringify and Handlebars look up. They may be missing. */
const askedInPassing = ["toJSON", "toHTML", "then", "length"];

/** Wraps an object, so that reading an unknown name throws an error instead of returning undefined. */
export function withKnownNames<T extends object>(values: T, what: string): T {
  const expect = (name: string | symbol): void => {
    if (typeof name === "string" && !Object.hasOwn(values, name) && !askedInPassing.includes(name))
      throw new UnknownName(name, what, Object.keys(values));
  };
  return new Proxy(values, {
    get: (target, name, receiver) => {
      expect(name);
      return Reflect.get(target, name, receiver);
    },
    // Handlebars tests names this way before it prints them.
    has: (target, name) => {
      expect(name);
      return Reflect.has(target, name);
    },
  });
}

/** The wrapped members. Each is wrapped once, until it changes. */
const membersSeen = new WeakMap<PluginMember, PluginMember>();

function seen(member: PluginMember): PluginMember {
  let known = membersSeen.get(member);
  if (known === undefined) {
    known = withKnownNames({ ...member }, "a member");
    membersSeen.set(member, known);
  }
  return known;
}

/** Returns the failed members that stay in the pool of a service, as they were alive. */
export type KeptOf = (service: string) => readonly ServiceProvider[];

/** For each list of members in a template: the kept members that would be in it if they were alive. */
export const keptOfList = new WeakMap<object, KeptOf>();

/** Returns a member as an instance of a service: `port` is that of the service. */
export function seenInstance({ name, status, tags }: ServiceProvider, instance: ServiceInstance): object {
  const { service, address, port, health } = instance;
  const endpoint = formatEndpoint(instance);
  return withKnownNames({ service, name, address, port, endpoint, health, status, tags }, "a service");
}

/**
 * Returns the variables of a template. `data` comes from a plugin that uses this one, and its names take precedence.
 */
export function templateVariables(
  members: Pick<PluginMembers, "list" | "self">,
  envNames: readonly string[],
  data: Readonly<Record<string, unknown>> = {},
  keptOf: KeptOf = () => [],
): Readonly<Record<string, unknown>> {
  const all = members.list().map(seen);
  const self = seen(members.self());
  // Only include the listed variables, because others may contain secrets of the agent.
  const env = Object.fromEntries(envNames.map((name) => [name, process.env[name] ?? ""]));
  const lists = {
    members: all,
    alive: all.filter(({ status }) => status === "alive"),
    services: members.list().flatMap((member) => servicesOf(member).map((one) => seenInstance(member, one))),
  };
  for (const list of Object.values(lists)) keptOfList.set(list, keptOf);
  return withKnownNames(
    {
      ...lists,
      self,
      tags: self.tags,
      env: withKnownNames(env, "env, of what the option `env` lists,"),
      ...data,
    },
    "the template, outside of blocks,",
  );
}
