import { expect, test } from "vitest";
import { type KeyReport, KeysError } from "../../../base/cluster/key-report.ts";
import { createInvitation } from "./invite.ts";

const [key = "", oldKey = ""] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString("base64"));
const counted = (keys: readonly string[]) => new Map(keys.map((one) => [one, 1]));
const machine = (name: string, address: string, tags = {}) => ({ name, address, port: 7000, tags });

function invite({
  encrypted = "true",
  address = "10.7.0.4",
  keys = [key, oldKey],
  primary = [key],
  isPartial = false,
  joins = [{}] as object[],
}) {
  const report = { keys: counted(keys), primaryKeys: counted(primary) } as unknown as KeyReport;
  return createInvitation(
    {
      stats: async () => ({
        agent: { name: "self" },
        serf: { encrypted },
        join: { cluster_label: "blue", cluster_profile: "wan", ...(joins.length > 1 ? joins.shift() : joins[0]) },
      }),
      members: async () => [
        machine("program", "10.7.0.1", { "serf.program": "a" }),
        ...[2, 3, 5].map((last) => machine(`web-${last}`, `10.7.0.${last}`)),
        machine("self", address),
      ],
      listKeys: () => (isPartial ? Promise.reject(new KeysError("1/5 answered", report)) : Promise.resolve(report)),
    } as never,
    expect.unreachable,
  );
}

test.each([
  {},
  { isPartial: true },
  { keys: [key], primary: [] },
  { joins: [{ state: "first" }] },
  { joins: [{ state: "searching", seeds: "" }] },
  { joins: [{ state: "joining" }, { state: "searching", seeds: "10.7.0.4", only_seed: "true" }] },
])("an invitation has the primary key, this machine and two others, but no program: %o", async (agent) => {
  const seeds = ["10.7.0.4:7000", "10.7.0.2:7000", "10.7.0.3:7000"];
  expect(await invite(agent)).toEqual({ key, seeds, label: "blue", profile: "wan" });
});

test.each([
  [{ encrypted: "false" }, 'no encryption key. For a new cluster, run "serf init"'],
  [{ address: "127.0.0.1" }, "serf init -bind ADDRESS"],
  [{ primary: [key, oldKey] }, "several keys"],
  [{ joins: [{ state: "searching", seeds: "10.7.0.9" }] }, /has not joined.*serf init -retry-join 10.7.0.4:7000/],
  [{ joins: [{ state: "joining" }, { state: "searching", seeds: "10.7.0.9" }] }, "has not joined"],
  [{ primary: [] }, "several keys"],
  [{ address: "exec=id" }, 'no valid "seeds"'],
])("an agent with %o gives no invitation", async (agent, words) => {
  await expect(invite(agent)).rejects.toThrow(words);
});

test("a HashiCorp Serf agent that is alone invites with a warning, because it may have failed to join", async () => {
  const warnings: string[] = [];
  const agent = {
    stats: async () => ({ agent: { name: "self" }, serf: { encrypted: "true" } }),
    members: async () => [machine("self", "10.7.0.4")],
    listKeys: async () => ({ keys: counted([key]), primaryKeys: counted([]) }),
  };
  await createInvitation(agent as never, (warning) => warnings.push(warning));
  expect(warnings).toEqual([expect.stringContaining("knows no other machine")]);
});
