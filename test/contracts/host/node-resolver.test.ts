import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { decode, encode, type Answer as Record, type SrvAnswer } from "dns-packet";
import { afterEach, describe, expect, test } from "vitest";
import { NodeResolver, type NodeResolverOptions } from "../../../src/host/network/node-resolver.ts";

type Answer = { addresses: readonly string[] } | { error: string };

let servers: Socket[] = [];
afterEach(() => {
  for (const server of servers) server.close();
  servers = [];
});

function resolve(hostName: string, options?: NodeResolverOptions): Promise<Answer> {
  return new Promise((done) => {
    let isLater = false;
    new NodeResolver(options).resolve(hostName, (answer) => {
      expect(isLater).toBe(true);
      done(answer);
    });
    isLater = true;
  });
}

/** A name server that returns the same addresses for every name, or never answers. */
async function nameServer(knows: { a: readonly string[] } | "nothing"): Promise<string> {
  const server = createSocket("udp4").bind(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  server.on("message", (query, from) => {
    if (knows !== "nothing") server.send(dnsAnswer(query, knows.a), from.port, from.address);
  });
  return `127.0.0.1:${server.address().port}`;
}

function dnsAnswer(query: Buffer, addresses: readonly string[]): Buffer {
  // The question: a name of labels that ends with a 0, then the type and the class.
  const questionEnd = query.indexOf(0, 12) + 5;
  const isA = query.readUInt16BE(questionEnd - 4) === 1;
  const records = isA
    ? addresses.map((address) =>
        Buffer.from([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...address.split(".").map(Number)]),
      )
    : [];
  const head = Buffer.from([query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, records.length, 0, 0, 0, 0]);
  return Buffer.concat([head, query.subarray(12, questionEnd), ...records]);
}

/** A name server for a service, with SRV records and the addresses of the targets. */
async function serviceServer(targets: readonly SrvAnswer["data"][], addresses: Readonly<{ [target: string]: string }>) {
  const server = createSocket("udp4").bind(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  server.on("message", (query, from) => {
    const { id = 0, questions = [] } = decode(query);
    const { name, type } = questions[0]!;
    const address = addresses[name];
    let answers: Record[] = [];
    if (type === "SRV") answers = targets.map((data) => ({ type: "SRV", name, data }));
    if (type === "A" && address !== undefined) answers = [{ type: "A", name, data: address }];
    server.send(encode({ id, type: "response", questions, answers }), from.port, from.address);
  });
  return `127.0.0.1:${server.address().port}`;
}

function resolveService(service: string, options: NodeResolverOptions): Promise<unknown> {
  return new Promise((done) => new NodeResolver(options).resolveService(service, done));
}

describe("node resolver", () => {
  test("the resolver returns an IP address unchanged", async () => {
    expect(await resolve("10.1.2.3")).toEqual({ addresses: ["10.1.2.3"] });
    expect(await resolve("::1")).toEqual({ addresses: ["::1"] });
  });

  test("the resolver looks up a name without a dot through the system", async () => {
    const answer = await resolve("localhost");
    expect("addresses" in answer && answer.addresses.includes("127.0.0.1")).toBe(true);
  });

  test("the resolver returns all addresses of a DNS name without duplicates", async () => {
    const server = await nameServer({ a: ["10.0.0.1", "10.0.0.2", "10.0.0.1"] });
    const answer = await resolve("web.serf.test", { servers: [server] });
    expect("addresses" in answer && answer.addresses.toSorted()).toEqual(["10.0.0.1", "10.0.0.2"]);
  });

  test("a service lookup times out on time if the name server does not answer", async () => {
    const server = await nameServer("nothing");
    const startMs = performance.now();
    const answer = await resolveService("_serf._tcp.test", { servers: [server], timeoutMs: 200 });
    expect(answer).toEqual({ error: "lookup _serf._tcp.test: no answer within 200 ms" });
    expect(performance.now() - startMs).toBeLessThan(1_000);
  });

  test("the resolver falls back to the system if no name server answers", async () => {
    const servers = [await nameServer("nothing"), await nameServer("nothing"), await nameServer("nothing")];
    // A short form of 127.0.0.1 that needs no entry in /etc/hosts.
    expect(await resolve("127.1", { servers, timeoutMs: 2_000 })).toEqual({ addresses: ["127.0.0.1"] });
  });

  test("the resolver's error for an unknown host includes the name", async () => {
    const server = await nameServer({ a: [] });
    const answer = await resolve("nobody.invalid", { servers: [server], timeoutMs: 5_000 });
    expect(answer).toEqual({ error: expect.stringMatching(/^lookup nobody\.invalid: /) });
  });

  test("an SRV lookup returns the addresses and ports of the targets, lowest priority first", async () => {
    const server = await serviceServer(
      [
        { target: "b.test", port: 7001, priority: 20, weight: 100 },
        { target: "a.test", port: 7000, priority: 10, weight: 0 },
        { target: "gone.invalid", port: 7002, priority: 0, weight: 0 },
      ],
      { "a.test": "10.0.0.1", "b.test": "10.0.0.2" },
    );
    expect(await resolveService("_serf._tcp.example.test", { servers: [server] })).toEqual({
      endpoints: [
        { address: "10.0.0.1", port: 7000 },
        { address: "10.0.0.2", port: 7001 },
      ],
    });
  });

  test("an SRV lookup resolves at most 16 targets, and prefers those with a higher weight", async () => {
    const targets = Array.from({ length: 60 }, (_, index) => ({
      target: `n${index}.test`,
      port: 7946,
      weight: index < 30 ? 1 : 1000,
    }));
    const addresses = Object.fromEntries(targets.map(({ target }, index) => [target, `10.0.0.${index}`]));
    const server = await serviceServer(targets, addresses);
    const found = await resolveService("_serf._tcp.example.test", { servers: [server] });
    const { endpoints } = found as { endpoints: readonly { address: string }[] };
    expect(endpoints).toHaveLength(16);
    const heavy = endpoints.filter(({ address }) => Number(address.split(".")[3]) >= 30);
    expect(heavy.length).toBeGreaterThan(12);
  });

  test("an SRV lookup without targets or addresses fails with an error that names the service", async () => {
    const nobody = await serviceServer([], {});
    const answer = { error: expect.stringMatching(/^lookup _serf\._tcp\.example\.test: /) };
    expect(await resolveService("_serf._tcp.example.test", { servers: [nobody] })).toEqual(answer);
    const homeless = await serviceServer([{ target: "gone.invalid", port: 1 }], {});
    expect(await resolveService("_serf._tcp.example.test", { servers: [homeless], timeoutMs: 8_000 })).toEqual(answer);
  });
});
