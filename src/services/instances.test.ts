import { expect, test } from "vitest";
import { instancesOf, isAvailable, listServices, servicesOf } from "./instances.ts";

const member = (tags: Record<string, string>, status = "alive", name = "a") => ({
  name,
  address: "10.0.0.1",
  status,
  tags,
});

test.each([
  [{ "svc.api": "9000" }, "alive", "unchecked", true],
  [{ "svc.api": "9000:up" }, "alive", "up", true],
  [{ "svc.api": "9000:starting" }, "alive", "starting", false],
  [{ "svc.api": "9000:down" }, "alive", "down", false],
  [{ "svc.api": "9000:draining" }, "alive", "down", false],
  [{ "svc.api": "9000:up", check: "down" }, "alive", "down", false],
  [{ "svc.api": "9000:up", check: "down", "serf.maint": "" }, "alive", "maintenance", false],
  [{ "svc.api": "9000:up" }, "leaving", "leaving", false],
  [{ "svc.api": "9000:up" }, "failed", "failed", false],
])("a service with the tags %j on a member that is %s has the health %s", (tags, status, health, available) => {
  const instance = instancesOf(member(tags, status), "api")[0]!;
  expect(instance).toMatchObject({ service: "api", node: "a", address: "10.0.0.1", port: 9000, health });
  expect(isAvailable(instance)).toBe(available);
});

test("a tag without a valid name and port is not a service", () => {
  const tags = { "svc.a": "0", "svc.b": "65536", "svc.c": "80\nx", "svc.d e": "80", "svc.": "80", port: "80" };
  expect(servicesOf(member(tags))).toEqual([]);
});

test("the list of services is sorted, and omits members that have left", () => {
  const tags = { "svc.web": "80", "svc.api": "9000" };
  const listed = listServices([member(tags, "alive", "b"), member(tags, "left", "c"), member(tags, "failed", "a")]);
  expect(listed.map(({ service, node }) => `${service}@${node}`)).toEqual(["api@a", "api@b", "web@a", "web@b"]);
});
