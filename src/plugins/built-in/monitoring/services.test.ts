import { expect, test } from "vitest";
import { nagiosFile } from "./nagios.ts";
import { prometheusFile } from "./prometheus.ts";

const a = {
  name: "a",
  address: "10.0.0.1",
  port: 7946,
  status: "alive",
  tags: { "svc.api": "9000:down", port: "80" },
} as const;
const b = { ...a, name: "b", tags: { port: "80" } };

test("a service that is down stays a Prometheus target, at its own port", () => {
  const rule = { service: "api", port: 9100, portTag: "port", groupTag: "", labelTags: [] };
  expect(JSON.parse(prometheusFile([a, b], rule).content)).toMatchObject([{ targets: ["10.0.0.1:9000"] }]);
});

test("Nagios gets the port of a service, only for the members that have it", () => {
  const services = [{ description: "API", checkCommand: "check_tcp", service: "api", tag: "", use: "s" }];
  const { content } = nagiosFile([a, b], { groupTag: "", groupPrefix: "", labelTags: [], hostUse: "h", services });
  expect(content.match(/define service[^}]*/g)).toEqual([expect.stringMatching(/host_name a\n.*_SERF_PORT 9000\n/s)]);
});
