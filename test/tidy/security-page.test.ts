import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { actionRules } from "../../src/plugin-host/plugin-access.ts";

const page = readFileSync(new URL("../../docs/SECURITY.md", import.meta.url), "utf8");

test("docs/SECURITY.md states correctly which plugin actions need the agent's owner", () => {
  const rows = [...page.matchAll(/^\| RPC `plugin` \| (`plugin .*) \| (the owner|all)\b.*\|$/gm)];
  const listed = rows.flatMap(([, request = "", who]) =>
    [...request.matchAll(/`(?:plugin )?(\w+)`/g)].map(([, action]) => [action, who === "the owner"]),
  );
  // The row for "call" names the actions of plugins.
  const { call: _, ...rules } = actionRules;
  expect(Object.fromEntries(listed)).toEqual(
    Object.fromEntries(Object.entries(rules).map(([action, { needsOwner }]) => [action, needsOwner])),
  );
});
