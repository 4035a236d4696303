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
}) {
  const report = { keys: counted(keys), primaryKeys: counted(primary) } as unknown as KeyReport;
  return createInvitation({
    stats: async () => ({
      agent: { name: "self" },
      serf: { encrypted },
      join: { cluster_label: "blue", cluster_profile: "wan" },
    }),
    members: async () => [
      machine("program", "10.7.0.1", { "serf.program": "a" }),
      ...[2, 3, 5].map((last) => machine(`web-${last}`, `10.7.0.${last}`)),
      machine("self", address),
    ],
    listKeys: () => (isPartial ? Promise.reject(new KeysError("1/5 answered", report)) : Promise.resolve(report)),
  } as never);
}

test.each([{}, { isPartial: true }, { keys: [key], primary: [] }])(
  "an invitation has the primary key, this machine and two others, but no program: %o",
  async (agent) => {
    const seeds = ["10.7.0.4:7000", "10.7.0.2:7000", "10.7.0.3:7000"];
    expect(await invite(agent)).toEqual({ key, seeds, label: "blue", profile: "wan" });
  },
);

test.each([
  [{ encrypted: "false" }, 'no encryption key. For a new cluster, run "serf init"'],
  [{ address: "127.0.0.1" }, "serf init -bind ADDRESS"],
  [{ primary: [key, oldKey] }, "several keys"],
  [{ primary: [] }, "several keys"],
  [{ address: "exec=id" }, 'no valid "seeds"'],
])("an agent with %o gives no invitation", async (agent, words) => {
  await expect(invite(agent)).rejects.toThrow(words);
});
