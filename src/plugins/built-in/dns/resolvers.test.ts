import { networkInterfaces } from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseResolverFile, parseServer, Resolvers } from "./resolvers.ts";

test("the DNS plugin reads at most eight name servers from the resolver file, in order", () => {
  const text =
    "# nameserver 1.1.1.1\nsearch lan\nnameserver 10.0.0.2\n nameserver\tfd00::2 \nnameserver lan\noptions edns0\n";
  expect(parseResolverFile(text)).toEqual([
    { address: "10.0.0.2", port: 53 },
    { address: "fd00::2", port: 53 },
  ]);
  expect(parseResolverFile("nameserver 10.0.0.2\n".repeat(20))).toHaveLength(8);
  expect(parseResolverFile("search lan\n")).toEqual([{ address: "127.0.0.1", port: 53 }]);
});

test.each([
  ["10.0.0.2", { address: "10.0.0.2", port: 53 }],
  ["10.0.0.2:5353", { address: "10.0.0.2", port: 5353 }],
  ["::1", { address: "::1", port: 53 }],
  ["[::1]:5353", { address: "::1", port: 5353 }],
  ["localhost", undefined],
])("the name server %s is accepted only if it is an IP address with an optional port", (text, server) => {
  expect(parseServer(text, 53)).toEqual(server);
});

test("the DNS plugin excludes all of its own addresses from its resolvers", async () => {
  const addresses = Object.values(networkInterfaces()).flatMap((entries) =>
    (entries ?? []).map(({ address }) => address),
  );
  const text = ["127.0.0.53", "192.0.2.1", ...addresses].map((address) => `nameserver ${address}\n`).join("");
  const list = (own: string) => new Resolvers([], [parseServer(own, 53)!], async () => text).list();
  expect(await list("0.0.0.0")).toEqual([{ address: "192.0.2.1", port: 53 }]);
  expect(await list("192.0.2.1")).not.toContainEqual({ address: "192.0.2.1", port: 53 });
  expect(await list("0.0.0.0:8600")).toContainEqual({ address: "127.0.0.53", port: 53 });
});

test("the DNS plugin keeps its resolvers while the agent cannot open files", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  let code: string | undefined;
  const resolvers = new Resolvers([], [], async () => {
    if (code !== undefined) throw Object.assign(new Error(code), { code });
    return "nameserver 192.0.2.1";
  });
  const listAfter = async (failure: string | undefined) => {
    code = failure;
    now.mockReturnValue(performance.now() + 6_000);
    return (await resolvers.list()).map(({ address }) => address);
  };
  expect(await listAfter(undefined)).toEqual(["192.0.2.1"]);
  expect(await listAfter("EMFILE")).toEqual(["192.0.2.1"]);
  expect(await listAfter("ENOENT")).toEqual(["127.0.0.1"]);
});
