/** A short notation for the deploys that members remember. */

import * as fc from "fast-check";

/** "VERSION NODE:PREVIOUS:STATUS …". A member is ok by default. "has" means that it had the version already. */
export function deployOf(text: string, id = 0) {
  const [version = "", ...members] = text.split(" ");
  const parsed = members.map((member) => member.split(":"));
  const results = parsed.map(([node = "", , status = "ok"]) =>
    status === "has" ? { node, status: "ok", code: "has-version" } : { node, status, code: status },
  );
  const former = Object.fromEntries(parsed.filter(([, previous]) => previous));
  const state = results.every(({ status }) => status === "ok") ? ("ok" as const) : ("failed" as const);
  return { id: `${id}`, name: "deploy", state, results, deploy: { service: "shop", version, former } };
}

export const historyOf = (...oldestFirst: string[]) => oldestFirst.map(deployOf).toReversed();

/** Generates deploys of these versions, each with the results of some of the members a, b and c. */
export function storiesOf(...versions: string[]) {
  const results = fc.dictionary(fc.constantFrom(..."abc"), fc.constantFrom("ok", "ok", "failed", "skipped"));
  return fc.array(fc.tuple(fc.constantFrom(...versions), results), { minLength: 1 });
}

/** Returns a story's deploys in the short notation, and the versions that each member has run. */
export function playStory(story: [version: string, results: Record<string, string>][]) {
  const ran: Record<string, string[]> = { a: [], b: [], c: [] };
  const deploys = story.map(([version, results]) => {
    const members = Object.entries(results).map(([node, status]) => {
      const previous = ran[node]!.at(-1) ?? "";
      if (status === "ok") ran[node]!.push(version);
      return `${node}:${previous === version ? "" : previous}:${status}`;
    });
    return [version, ...members].join(" ");
  });
  return { deploys, ran };
}
