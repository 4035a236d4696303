import { expect, test, vi } from "vitest";
import { silentLogger } from "../../host/loggers.ts";
import { loadConfig } from "../config/config.ts";
import { retryJoinPlan } from "./retry-join.ts";

test("the plan of -retry-join has the agent's interval and limit, and ends the agent when it gives up", () => {
  const { config, notices } = loadConfig({ retryJoin: ["seed"], retryIntervalMs: 1_000, retryMax: 3 }, "web");
  const gaveUp = vi.fn();
  const plan = retryJoinPlan(config, silentLogger, gaveUp);
  expect([plan, notices]).toMatchObject([{ addresses: ["seed"], intervalMs: 1_000, retriesMax: 3 }, []]);
  plan.listener?.gaveUp({ joined: 0, failures: [] });
  expect(gaveUp).toHaveBeenCalledOnce();
});
