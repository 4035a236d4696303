import { expect, test } from "vitest";
import { loadConfig } from "../config/config.ts";

test("a node name from the environment must not begin with a dash", () => {
  const problem = /must not begin with "-"/;
  expect(() => loadConfig({}, "host-1", { SERF_NODE_NAME: "-encrypt=KEY" })).toThrow(problem);
  expect(loadConfig({}, "host-1", { SERF_NODE_NAME: "web-1" }).config.nodeName).toBe("web-1");
});
