/** The plugin dns with members that have lists of instances. */

import { once } from "node:events";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { type Answer, decode, type RecordType, type StringAnswer } from "dns-packet";
import { afterAll, expect, test } from "vitest";
import type { AnnouncedInstance } from "../../../src/base/cluster/service-instance.ts";
import { plugin } from "../../../src/plugins/built-in/dns/index.ts";
import { type BenchMember, createPluginBench } from "../../../src/plugins/index.ts";
import { loopback } from "../../support/network/loopback.ts";
import { closeAll, closes, framed, questionOf, sandbox, udpSocket } from "./dns-bench.ts";

afterAll(closeAll);

function shop(port: number, more: Partial<AnnouncedInstance> = {}): AnnouncedInstance {
  return { service: "shop", id: `i${port}`, port, verdict: "up", ...more };
}

function owner(index: number, instances: AnnouncedInstance[], tags = {}): BenchMember {
  return { name: `m${index}`, address: `10.0.1.${index}`, tags: { ...tags, "serf.instances": "hash" }, instances };
}

function read(bytes: Buffer) {
  const { answers = [], additionals = [], flag_tc: isTruncated } = decode(bytes);
  const show = (one: Answer) =>
    one.type === "SRV" ? `${one.data.weight} ${one.data.port} ${one.data.target}` : `${(one as StringAnswer).data}`;
  const extra = additionals.map((one) => `${one.name} ${show(one)}`).sort();
  return { records: answers.map(show).sort(), extra, isTruncated, exists: (bytes[3]! & 15) === 0, size: bytes.length };
}

/** On failed members, only port 80 accepts connections. */
async function serve(members: BenchMember[], options = {}) {
  const port = await sandbox.port();
  const bench = createPluginBench(plugin, {
    members,
    fileOptions: { listen: [`${loopback}:${port}`], ...options },
    connect: (_, asked) => (asked === 80 ? "accepted" : "silent"),
  });
  await bench.start();
  closes.push(() => bench.stop());
  const ask = async (name: string, type: RecordType = "A") =>
    read((await buffer(connect(port, loopback).end(framed(questionOf(name, 7, type))))).subarray(2));
  const records = async (name: string, type?: RecordType) => (await ask(name, type)).records;
  const change = (member: BenchMember) => {
    bench.setMember(member);
    return bench.advance(1_000);
  };
  return { bench, port, ask, records, change };
}

const mixed = [
  owner(1, [shop(80), shop(81, { weight: 3, address: "10.0.1.1" }), shop(82, { address: "10.0.0.9" })], { role: "a" }),
  owner(2, [
    shop(82, { address: "10.0.0.9" }),
    shop(83, { address: "10.0.0.9" }),
    shop(84, { address: "fd00::9" }),
    shop(85, { address: "10.0.0.10", verdict: "down" }),
    shop(86, { maintenance: "" }),
  ]),
];
const v6Name = "fd000000000000000000000000000009.addr.serf";

test("a service's DNS name has each address of its available instances once", async () => {
  const { records } = await serve(mixed);
  expect(await records("shop.service.serf")).toEqual(["10.0.0.9", "10.0.1.1"]);
  expect(await records("shop.service.serf", "AAAA")).toEqual(["fd00::9"]);
  expect(await records("a.role.serf")).toEqual(["10.0.1.1"]);
});

test("each available instance has an SRV record, and no record of the answer is repeated", async () => {
  const { ask, records } = await serve(mixed);
  const ofFirst = ["1 80 m1.node.serf", "1 82 0a000009.addr.serf", "3 81 m1.node.serf"];
  for (const name of ["shop.service.serf", "_shop._tcp.service.serf", "_http._tcp.shop.service.serf"])
    expect(await ask(name, "SRV")).toMatchObject({
      records: [...ofFirst, "1 83 0a000009.addr.serf", `1 84 ${v6Name}`].sort(),
      extra: ["0a000009.addr.serf 10.0.0.9", `${v6Name} fd00::9`, "m1.node.serf 10.0.1.1"],
    });
  expect(await records("_shop._tcp.a.role.serf", "SRV")).toEqual(ofFirst);
});

test("a name in addr.serf exists only while an available instance has that address", async () => {
  const { ask, records, change } = await serve(mixed);
  expect(await ask("addr.serf")).toMatchObject({ exists: true, records: [] });
  expect(await records("0A000009.ADDR.serf")).toEqual(["10.0.0.9"]);
  expect(await records(v6Name, "AAAA")).toEqual(["fd00::9"]);
  for (const hex of ["0a00000a", "0a000063", "xyz"]) expect((await ask(`${hex}.addr.serf`)).exists).toBe(false);
  for (const index of [1, 2]) await change(owner(index, [shop(80)]));
  for (const name of ["0a000009.addr.serf", "addr.serf"]) expect((await ask(name)).exists).toBe(false);
});

test("an SRV record has its instance's weight, or that of weight_tag, whose 0 drains the whole member", async () => {
  const both = [shop(80), shop(81, { weight: 2 })];
  const members = [owner(1, both, { share: "1000", weight: "0" }), owner(2, both, { share: "0" })];
  const { records } = await serve(members, { weight_tag: "share" });
  const expected = ["0 80 m2.node.serf", "0 81 m2.node.serf", "1000 80 m1.node.serf", "2 81 m1.node.serf"];
  expect(await records("shop.service.serf", "SRV")).toEqual(expected);
});

test("an instance's own weight 0 removes its A record, and its member's weight 0 does not", async () => {
  const drained = [shop(80, { weight: 0 }), shop(81, { weight: 0, address: "10.0.0.9" })];
  const { records } = await serve([owner(1, drained), owner(2, [shop(80)], { weight: "0" })]);
  expect(await records("shop.service.serf")).toEqual(["10.0.1.2"]);
  expect(await records("shop.service.serf", "SRV")).toContain("0 81 0a000009.addr.serf");
  expect(await records("0a000009.addr.serf")).toEqual(["10.0.0.9"]);
});

test("a service that is only in a list and down gets no SRV record from the port tags", async () => {
  const { ask } = await serve([owner(1, [shop(80, { verdict: "down" })], { port: "1", shop_port: "2" })]);
  expect((await ask("_shop._tcp.m1.node.serf", "SRV")).exists).toBe(false);
});

test("the zone file has instances and their targets, and no names for the hash of a list", async () => {
  const file = await (await serve(mixed)).bench.action("zone");
  expect(file).toContain("shop.service.serf.\t5\tIN\tSRV\t0 1 83 0a000009.addr.serf.\n");
  expect(file).toContain("\n0a000009.addr.serf.\t5\tIN\tA\t10.0.0.9\n");
  expect(file).not.toContain("instances.tag");
});

test("a silent member stays in DNS with the instances that answer", async () => {
  const { records, change } = await serve([owner(1, [shop(80, { address: "10.0.0.9" }), shop(81)])]);
  await change({ name: "m1", status: "failed" });
  expect(await records("shop.service.serf", "SRV")).toEqual(["1 80 0a000009.addr.serf"]);
  expect(await records("0a000009.addr.serf")).toEqual(["10.0.0.9"]);
});

test("the tags of a silent member in DNS show the services that do not stay as down", async () => {
  const { records, change } = await serve([{ name: "m1", tags: { "svc.web": "80:up", "svc.db": "81:up" } }]);
  await change({ name: "m1", status: "failed" });
  expect(await records("m1.node.serf", "TXT")).toEqual(["svc.db=81:down", "svc.web=80:up"]);
  expect([await records("db.service.serf"), await records("81:up.svc.db.tag.serf")]).toEqual([[], []]);
});

test.each(["A", "SRV"] as const)("10,000 instances truncate %s over UDP, and fill 64 KiB over TCP", async (type) => {
  const hundred = Array.from({ length: 100 }, (_, index) => index + 1);
  const instancesAt = (index: number) => hundred.map((port) => shop(port, { address: `10.1.${index}.${port}` }));
  const { ask, port } = await serve(hundred.map((index) => owner(index, instancesAt(index))));
  const [first, second] = [await ask("shop.service.serf", type), await ask("shop.service.serf", type)];
  expect(first.size).toBeGreaterThan(65_490);
  expect([first.isTruncated, new Set(first.records).size]).toEqual([false, first.records.length]);
  expect(second.records).not.toEqual(first.records);
  const socket = await udpSocket();
  socket.send(questionOf("shop.service.serf", 7, type), port, loopback);
  const { isTruncated, size } = read((await once(socket, "message"))[0]);
  expect([isTruncated, size <= 512]).toEqual([true, true]);
});
