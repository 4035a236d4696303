import { expect, test } from "vitest";
import { readTaskLimit } from "./process-limits.ts";

const unit = "system.slice/serf.service";

test.skipIf(process.platform === "win32").each<[string, string, Record<string, string>, number]>([
  ["a service", `0::/${unit}`, { [unit]: "20", "system.slice": "max" }, 20],
  ["a service in a slice with a lower limit", `0::/${unit}`, { [unit]: "4915", "system.slice": "30" }, 30],
  ["a container", "0::/", { "": "20" }, 20],
  ["a service with cgroup v1", `8:pids:/${unit}\n0::/`, { [`pids/${unit}`]: "20" }, 20],
  ["a container with cgroup v1, which sees only its own group", "8:pids:/docker/1f\n0::/", { pids: "20" }, 20],
  ["a service without a limit", `0::/${unit}`, { [unit]: "max" }, Number.POSITIVE_INFINITY],
  ["a system without control groups", "", {}, Number.POSITIVE_INFINITY],
])("the limit of tasks is read for %s", (_, groups, limits, expected) => {
  const files = new Map([["/proc/self/cgroup", groups]]);
  for (const [group, limit] of Object.entries(limits))
    files.set(["/sys/fs/cgroup", group, "pids.max"].filter(Boolean).join("/"), limit);
  expect(readTaskLimit((path) => (files.has(path) ? `${files.get(path)}\n` : ""))).toBe(expected);
});
