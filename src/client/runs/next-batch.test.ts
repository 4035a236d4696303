import { expect, test } from "vitest";
import { chooseBatch, type Situation } from "./next-batch.ts";

const inMaintenance = (reason: string) => ({ "serf.maint": reason, check: "down", weight: "0" });
const tagsOf: Record<string, Record<string, string>> = {
  u: { "svc.web": "80:up" },
  d: { "svc.web": "80:down" },
  s: { "svc.web": "80:starting" },
  m: { "svc.web": "80:up", ...inMaintenance("") },
  f: { "svc.web": "80:up" },
  // The only instance of db that is up, beside a web that is down.
  x: { "svc.web": "80:down", "svc.db": "81:up" },
  y: { "svc.web": "80:down", "svc.db": "81:down" },
  r: { "svc.web": "80:up", ...inMaintenance("serf run -drain") },
  z: { "svc.web": "80:up", weight: "0" },
  l: { "svc.web": "80:up" },
  // A pool by role, whose members also have a service of their own.
  A: { role: "web", "svc.a": "81" },
  B: { role: "web", "svc.b": "81", ...inMaintenance("") },
  E: { role: "web", "svc.a": "81:down", check: "up" },
  F: { role: "web", "svc.a": "81:down" },
  C: { role: "canary", "svc.web": "80:up" },
  W: { role: "web" },
  w: { role: "web", check: "down" },
  D: { role: "db" },
  "+": { check: "up" },
  "-": { check: "down" },
};

/** Each letter is a member, named by its place. "f" has failed, and "l" has left. */
test.each<[string, Partial<Situation>, string]>([
  ["uuu", {}, "0"],
  ["uud", {}, "2"],
  ["usd", { size: 2 }, "21"],
  ["uuu", { size: 2, minAvailable: 2 }, "0"],
  ["uum", { size: 2, pending: ["0", "1"] }, "0"],
  ["u", {}, "0"],
  ["u", { minAvailable: 1 }, "wait"],
  ["uu", { size: 2 }, "01"],
  ["ud", { pending: ["0"] }, "wait"],
  ["uf", { pending: ["0"] }, "wait"],
  ["uf", { pending: ["1"] }, "wait"],
  ["uu", { pending: ["0"], targets: ["0"] }, "0"],
  ["sd", { pending: ["0"] }, "wait"],
  ["ddd", { minAvailable: 2 }, "0"],
  ["xy", { pending: ["0"] }, "wait"],
  ["xy", { pending: ["0"], service: "web" }, "0"],
  ["rd", { pending: ["0"], service: "web" }, "wait"],
  ["ru", { pending: ["0"] }, "0"],
  ["Ww", { pending: ["0"], targets: ["0"] }, "wait"],
  ["WwD", { pending: ["0"] }, "wait"],
  ["WW", { pending: ["0"], targets: ["0"] }, "0"],
  ["uz", { pending: ["0"] }, "wait"],
  ["ul", { pending: ["0"], targets: ["0"] }, "0"],
  ["ul", { pending: ["0"], targets: ["0"], drains: true }, "wait"],
  ["AB", { pending: ["0"] }, "wait"],
  ["EB", { pending: ["0"] }, "wait"],
  ["FB", { pending: ["0"] }, "0"],
  ["FB", { pending: ["0"], minAvailable: 1 }, "wait"],
  ["WF", { pending: ["0"], targets: ["0"] }, "0"],
  ["Cuu", { minAvailable: 2 }, "0"],
  ["+-", {}, "1"],
  ["+-", { pending: ["0"] }, "wait"],
])("the next batch of a rolling run over the members %s with %o is '%s'", (letters, given, expected) => {
  const members = [...letters].map((letter, at) => ({
    name: String(at),
    address: "",
    status: { f: "failed", l: "left" }[letter] ?? "alive",
    tags: tagsOf[letter]!,
  }));
  const targets = members.map(({ name }) => name);
  const next = chooseBatch({
    members,
    targets,
    pending: targets,
    size: 1,
    minAvailable: undefined,
    service: undefined,
    ...given,
  });
  expect("batch" in next ? next.batch.join("") : "wait").toBe(expected);
});
