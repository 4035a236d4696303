/** Judges the tests of the paths between members. */

import { formatEndpoint } from "../base/address.ts";
import type { PathFacts } from "../rpc/examination.ts";
import type { FindingId, Symptom } from "./catalog.ts";
import { type Facts, reportsOf } from "./facts.ts";
import { groupNames, listNames } from "./names.ts";

type Path = PathFacts & { readonly from: string };

/** Something that fails from one member to another. */
interface Break {
  readonly id: FindingId;
  readonly from: string;
  readonly to: string;
  readonly what: string;
}

/** The cause of these can be at either end. */
const twoSided: readonly FindingId[] = ["udp-blocked", "tcp-blocked", "large-packets-dropped"];

export function networkSymptoms(facts: Facts): Symptom[] {
  const reports = reportsOf(facts);
  const alive = new Map(facts.members.filter(({ status }) => status === "alive").map((one) => [one.name, one]));
  const paths: Path[] = [
    ...facts.examinations.flatMap(({ path }) => (path === undefined ? [] : { ...path, from: facts.agent })),
    ...reports.flatMap(({ name, paths }) => paths.map((path) => ({ ...path, from: name }))),
  ].filter(({ to }) => alive.has(to));
  const byPair = new Map(paths.map((path) => [pairKey(path.from, path.to), path]));
  const tested = paths.flatMap((path) => judgePath(path, byPair.get(pairKey(path.to, path.from))));
  // Streams show blocks between members that no test covered.
  const known = new Set(tested.flatMap(({ from, to }) => [pairKey(from, to), pairKey(to, from)]));
  const streams = reports.flatMap(({ name: from, overTcp }) =>
    overTcp
      .filter((to) => alive.has(to) && !known.has(pairKey(from, to)))
      .map((to): Break => ({ id: "udp-blocked", from, to, what: "packets go over TCP instead" })),
  );
  // Acks go to the advertised address. If that is wrong, UDP fails without being blocked.
  const reached = new Set(paths.filter(({ tcp }) => tcp === "ok").map(({ to }) => to));
  const lost = new Set(
    tested.filter(({ id, to }) => id === "address-unreachable" && !reached.has(to)).map(({ to }) => to),
  );
  const breaks = [...tested, ...streams].filter(
    ({ id, from, to }) => id !== "udp-blocked" || !(lost.has(from) || lost.has(to)),
  );
  const place = (name: string) => (alive.has(name) ? `${name} (${formatEndpoint(alive.get(name)!)})` : name);
  return [...new Set(breaks.map(({ id }) => id))].flatMap((id) =>
    summarize(
      id,
      breaks.filter((one) => one.id === id),
      place,
    ),
  );
}

function judgePath(path: Path, reverse: Path | undefined): Break[] {
  const { from, to, tcp, udp, sizeLimit } = path;
  const breaks: Break[] = [];
  if (tcp !== "ok") breaks.push({ from, to, ...judgeTcp(path) });
  else if (!udp) {
    const what = reverse?.heard === undefined ? "UDP pings get no answer" : "UDP packets do not arrive";
    // If the pings arrived, their acks were lost.
    breaks.push({ id: "udp-blocked", what, ...(reverse?.heard ? { from: to, to: from } : { from, to }) });
  }
  if (sizeLimit !== undefined) {
    const passed = sizeLimit.passedBytes === 0 ? "only the smallest" : `those of ${sizeLimit.passedBytes} bytes`;
    const what = `packets of ${sizeLimit.lostBytes} bytes are lost, ${passed} arrive`;
    breaks.push({ id: "large-packets-dropped", from, to, what });
  }
  return breaks;
}

function judgeTcp({ tcp, udp, detail }: Path): Pick<Break, "id" | "what"> {
  if (tcp === "silent")
    return { id: "overloaded", what: "the host accepts connections, but the agent does not answer" };
  if (tcp === "closed" && udp)
    return { id: "overloaded", what: "the agent answers over UDP, but closes new connections" };
  if (tcp === "closed" || tcp === "rejected") return { id: "member-rejects", what: detail };
  const connections = `TCP connections ${tcp === "refused" ? "are refused" : "get no answer"}`;
  return udp
    ? { id: "tcp-blocked", what: `${connections}, but UDP works` }
    : { id: "address-unreachable", what: `${connections}, and UDP pings get no answer` };
}

/** Attributes each break to the end that has more of them, so that one firewall concerns one member and not all. */
function summarize(id: FindingId, breaks: readonly Break[], place: (name: string) => string): Symptom[] {
  const ends = breaks.flatMap(
    ({ from, to }) =>
      [
        [from, to],
        [to, from],
      ] as const,
  );
  const counts = new Map(groupNames(ends).map(([name, others]) => [name, new Set(others).size]));
  const isAtSender = ({ from, to }: Break) => twoSided.includes(id) && counts.get(from)! > counts.get(to)!;
  // If both ends have as many breaks, the tests cannot tell them apart.
  const isTied = (name: string, other: string) => twoSided.includes(id) && counts.get(name) === counts.get(other);
  const lines = breaks.map((one) => {
    const [name, other] = isAtSender(one) ? [one.from, one.to] : [one.to, one.from];
    return [JSON.stringify([name, isAtSender(one), one.what]), other] as const;
  });
  return groupNames(lines).map(([key, others]) => {
    const [name, isSender, what]: [string, boolean, string] = JSON.parse(key);
    const [from, to] = isSender ? [place(name), listNames(others)] : [listNames(others), place(name)];
    return {
      id,
      members: [name, ...others.filter((other) => isTied(name, other))],
      evidence: `From ${from} to ${to}: ${what}`,
    };
  });
}

function pairKey(from: string, to: string): string {
  return JSON.stringify([from, to]);
}
