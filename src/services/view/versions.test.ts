import { expect, test } from "vitest";
import type { ServiceProvider } from "../instances.ts";
import { countVersions, describeVersions } from "./versions.ts";

/** An instance is "SERVICE" or "SERVICE VERSION". */
function member(instances: readonly string[], more: Partial<ServiceProvider> = {}): ServiceProvider {
  const announced = instances.map((text, at) => {
    const [service = "", version] = text.split(" ");
    return { service, id: `i${at}`, port: 80, verdict: "up" as const, ...(version && { tags: { version } }) };
  });
  return { name: "a", address: "10.0.0.1", status: "alive", tags: {}, instances: announced, ...more };
}

const count = (...members: ServiceProvider[]) =>
  [...countVersions(members)].map(([service, versions]) => `${service}: ${describeVersions(versions)}`);

test("versions are counted by instance for each service that has one, the most common first", () => {
  expect(count(member(["shop 1", "shop 2", "shop 2", "shop", "blog 1", "db"]), member(["shop 2", "shop"]))).toEqual([
    "blog: 1 (1 instance)",
    "shop: 2 (3 instances), no version (2 instances), 1 (1 instance)",
  ]);
});

test.each<[string, ServiceProvider]>([
  ["has failed", member(["shop 2"], { status: "failed" })],
  ["is leaving", member(["shop 2"], { status: "leaving" })],
  [
    "has a list that is not known",
    { name: "b", address: "10.0.0.2", status: "alive", tags: { "svc.shop": "80", "serf.instances": "x" } },
  ],
])("the versions of a service leave out a member that %s", (_, other) => {
  expect(count(member(["shop 1"]), other)).toEqual(["shop: 1 (1 instance)"]);
});
