/**
 * Looks up names with the system's resolver, so that a name without an answer delays no other name.
 *
 * Node has two threads for all lookups of a process, and cannot cancel a lookup. serf-ts uses one of them at a time,
 * which leaves the other to a program that embeds a node. A lookup that has to wait gets a process of its own.
 * `dns.Resolver` needs no thread, but it ignores /etc/hosts, search domains and the system's other sources.
 */

import dns, { type LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { promisify } from "node:util";
import { setTimeLimit } from "../time-limit.ts";

/** `hints` are the flags of `dns.lookup`. Resolves to at least one address, or rejects as `dns.lookup` does. */
type FindAddresses = (name: string, hints: number) => Promise<readonly LookupAddress[]>;

export interface LookupSources {
  readonly inThread: FindAddresses;
  /** Resolves to undefined if no process can do the lookup. */
  inProcess(name: string): Promise<readonly LookupAddress[] | undefined>;
}

/** How long a lookup waits for the thread and its answer, before a process is started. */
const threadMsMax = 100;

/** Returns a function that asks the thread for one name at a time, and a process for each name that is overdue. */
export function queueLookups({ inProcess, inThread }: LookupSources): FindAddresses {
  let queue = Promise.resolve();
  let isThreadStuck = false;
  return (name, hints) =>
    new Promise((resolve, reject) => {
      let place: "queue" | "thread" | "process" = "queue";
      const askThread = () => inThread(name, hints).then(resolve, reject);
      const askProcess = () => {
        // A name that has the thread needs a process too: it may be waiting behind the lookups of other code.
        if (place === "thread") isThreadStuck = true;
        else place = "process";
        inProcess(name).then((found) => {
          if (found !== undefined) resolve(found);
          else if (place !== "thread") void askThread();
        }, reject);
      };
      if (isThreadStuck) return askProcess();
      const timer = setTimeLimit(askProcess, threadMsMax);
      queue = queue.then(async () => {
        if (place !== "queue") return;
        place = "thread";
        await askThread();
        clearTimeout(timer);
        isThreadStuck = false;
      });
    });
}

let findAddresses = queueLookups({
  inThread: (name, hints) => promisify(dns.lookup)(name, { all: true, hints }),
  // Imported on demand, because few processes ever need it.
  inProcess: (name) =>
    import("./getent.ts").then(
      ({ askGetent }) => askGetent(name),
      () => undefined,
    ),
});
const pending = new Map<string, ReturnType<FindAddresses>>();

/** Passes this thread's lookups to `find`. Plugins' threads pass theirs to the agent, so a process has one queue. */
export function delegateLookups(find: FindAddresses): void {
  findAddresses = find;
}

/** Resolves to all addresses of a name, in the system's order. Calls for the same name share a pending lookup. */
export async function lookUpName(name: string, hints = 0): Promise<readonly LookupAddress[]> {
  if (isIP(name) !== 0) return [{ address: name, family: isIP(name) }];
  const key = `${hints} ${name}`;
  const found = pending.get(key) ?? findAddresses(name, hints).finally(() => pending.delete(key));
  pending.set(key, found);
  return found;
}

export async function lookUpIpv4First(name: string): Promise<readonly LookupAddress[]> {
  return (await lookUpName(name)).toSorted((a, b) => a.family - b.family);
}

export function toLookupFunction(find: FindAddresses): LookupFunction {
  return (name, { all, hints = 0 }, done) =>
    void find(name, hints).then(
      (found) => (all ? done(null, [...found]) : done(null, found[0]!.address, found[0]!.family)),
      (error) => done(error, []),
    );
}

/** The option `lookup` for each connection whose host can be a name. */
export const lookup = toLookupFunction(lookUpName);
