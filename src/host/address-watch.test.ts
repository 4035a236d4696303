import { expect, test } from "vitest";
import type { Endpoint } from "../base/address.ts";
import { SimulatedNetwork } from "../simulator/index.ts";
import { AddressWatch } from "./address-watch.ts";

type Machine = Readonly<Record<string, readonly string[]>>;

/** A node at `address`, on a machine that has no default route. */
function watch(address: string, first: Machine, { size = 3, listensOn = "::", isConfigured = false } = {}) {
  const network = new SimulatedNetwork({ seed: 1 });
  const { clock, logger, timers } = network.createHost({ address: "10.0.0.1" });
  let machine = first;
  const entry = (one: string) =>
    ({ address: one, family: one.includes(":") ? "IPv6" : "IPv4", internal: one === "127.0.0.1" }) as const;
  const node = {
    localMember: { address, port: 7946 },
    membership: { size },
    move(to: Endpoint) {
      this.localMember = to;
    },
  };
  const watcher = new AddressWatch(
    node,
    { isConfigured },
    {
      clock,
      logger,
      timers,
      listening: () => ({ address: listensOn, port: 7946 }),
      rebind: () => Promise.reject(new Error("unexpected")),
      interfaces: () =>
        Object.fromEntries(
          Object.entries({ lo: ["127.0.0.1"], ...machine }).map(([name, list]) => [name, list.map(entry)]),
        ),
      defaultInterface: () => undefined,
    },
  );
  watcher.start();
  const addressWith = (next: Machine, afterMs = 10_000) => {
    machine = next;
    network.run(afterMs);
    return node.localMember.address;
  };
  const warnings = () => logger.lines.filter(({ level }) => level === "WARN").map(({ message }) => message);
  return { watcher, node, addressWith, warnings };
}

const docker0 = ["172.17.0.1"];
const remote = { address: "10.0.0.9", port: 7946 };

test("a lone node takes better addresses while its machine boots", () => {
  const { addressWith } = watch("127.0.0.1", {}, { size: 1 });
  expect(addressWith({ docker0 })).toBe("172.17.0.1");
  expect(addressWith({ docker0, eth0: ["fd00::2"] })).toBe("fd00::2");
  expect(addressWith({ docker0, eth0: ["fd00::2", "10.0.0.2"] })).toBe("10.0.0.2");
  expect(addressWith({})).toBe("127.0.0.1");
});

test("a lone node does not move to a bridge that comes later", () => {
  const eth0 = ["203.0.113.5"];
  expect(watch("203.0.113.5", { eth0 }, { size: 1 }).addressWith({ docker0, eth0 })).toBe("203.0.113.5");
});

test("a member keeps its address while the machine has it", () => {
  expect(watch("fd00::2", { eth0: ["fd00::2"] }).addressWith({ eth0: ["10.0.0.2", "fd00::2"] })).toBe("fd00::2");
});

test("a member that has lost its address warns once, and waits for one of the same kind", () => {
  const { addressWith, warnings } = watch("10.0.0.2", { eth0: ["10.0.0.2"] });
  expect(addressWith({ docker0, eth0: ["fd00::2"], wan0: ["203.0.113.5"] })).toBe("10.0.0.2");
  expect(warnings()).toEqual([expect.stringContaining("10.0.0.2. Waiting for an address")]);
  expect(addressWith({ wlan0: ["10.1.0.2"] })).toBe("10.1.0.2");
  expect(addressWith({ wlan0: ["10.1.0.2"], eth0: ["10.0.0.77"] })).toBe("10.0.0.77");
});

test.each([{ isConfigured: true }, { listensOn: "10.0.0.2" }])("a node with %j never moves", (options) => {
  expect(watch("10.0.0.2", { eth0: ["10.0.0.2"] }, options).addressWith({ eth0: ["10.0.0.77"] })).toBe("10.0.0.2");
});

test.each(["incoming", "outgoing"] as const)("an %s stream gives no loopback address to another machine", (way) => {
  const { watcher, node, addressWith } = watch("127.0.0.1", {}, { size: 1 });
  expect(watcher.screen(remote, way)).toContain("advertises 127.0.0.1");
  expect(addressWith({ eth0: ["10.0.0.2"] }, 0)).toBe("127.0.0.1");
  expect(watcher.screen(remote, way)).toBeUndefined();
  expect(node.localMember.address).toBe("10.0.0.2");
});

test("a node on loopback can join another address of its own machine", () => {
  const { watcher } = watch("127.0.0.1", { eth0: [remote.address] }, { listensOn: "127.0.0.1" });
  expect(watcher.screen(remote, "outgoing")).toBeUndefined();
});

test("a node warns if it advertises an address of its machine on which it does not listen", () => {
  const { warnings } = watch("10.0.0.2", { eth0: ["10.0.0.2"] }, { listensOn: "127.0.0.1", isConfigured: true });
  expect(warnings()).toEqual([expect.stringContaining("listens only on 127.0.0.1")]);
});
