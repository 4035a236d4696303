/** A short notation for the deploys that members remember. */

import { runReasons } from "../../../src/rpc/runs.ts";

/** "VERSION NODE:PREVIOUS:STATUS …". A member is ok by default. "has" means that it had the version already. */
export function deployOf(text: string, id = 0) {
  const [version = "", ...members] = text.split(" ");
  const parsed = members.map((member) => member.split(":"));
  const results = parsed.map(([node = "", , status = "ok"]) =>
    status === "has" ? { node, status: "ok", reason: runReasons.hasVersion } : { node, status, reason: "" },
  );
  const former = Object.fromEntries(parsed.filter(([, previous]) => previous));
  const state = results.every(({ status }) => status === "ok") ? ("ok" as const) : ("failed" as const);
  return { id: `${id}`, name: "deploy", state, results, deploy: { service: "shop", version, former } };
}

export const historyOf = (...oldestFirst: string[]) => oldestFirst.map(deployOf).toReversed();
