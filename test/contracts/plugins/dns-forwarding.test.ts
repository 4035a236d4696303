/** The plugin dns and names outside its zone: what it asks of other name servers. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { decode, encode } from "dns-packet";
import { afterAll, describe, expect, test } from "vitest";
import { plugin } from "../../../src/plugins/built-in/dns/index.ts";
import { type Rcode, rcodes } from "../../../src/plugins/built-in/dns/request.ts";
import { createPluginBench } from "../../../src/plugins/index.ts";
import { loopback } from "../../support/network/loopback.ts";
import { waitFor } from "../../support/wait-for.ts";
import { askUdp, closeAll, closes, framed, open, questionOf, read, sandbox, startDns, udpSocket } from "./dns-bench.ts";

afterAll(closeAll);

/** Another name server, which has one answer for everything: the address. */
async function startUpstream(answer: (question: Buffer, reply: (bytes: Buffer) => void, isUdp: boolean) => void) {
  const port = await sandbox.port();
  const udp = createSocket("udp4").bind(port, loopback);
  udp.on("message", (question, from) => answer(question, (bytes) => udp.send(bytes, from.port, from.address), true));
  const tcp = createServer((socket: Socket) => {
    socket.on("data", (bytes) => answer(bytes.subarray(2), (reply) => socket.write(framed(reply)), false));
    socket.on("error", () => undefined);
  }).listen(port, loopback);
  await Promise.all([once(udp, "listening"), once(tcp, "listening")]);
  closes.push(
    () => udp.close(),
    () => tcp.close(),
  );
  return `${loopback}:${port}`;
}

function answerWith(question: Buffer, address: string, change: { id?: number; name?: string } = {}): Buffer {
  const { id, questions = [] } = decode(question);
  const name = change.name ?? questions[0]!.name;
  return encode({
    type: "response",
    id: change.id ?? id ?? 0,
    flags: 0x0180,
    questions: [{ ...questions[0]!, name }],
    answers: [{ type: "A", name, ttl: 1, data: address }],
  });
}

function failWith(question: Buffer, rcode: Rcode): Buffer {
  const answer = Buffer.from(question);
  answer.writeUInt16BE(0x8180 | rcodes[rcode], 2);
  return answer;
}

describe("DNS forwarding", () => {
  test("the DNS plugin forwards external names and accepts only the matching response", async () => {
    const upstream = await startUpstream((question, reply) => {
      const id = decode(question).id ?? 0;
      reply(Buffer.from("x"));
      reply(question);
      reply(answerWith(question, "6.6.6.6", { id: id ^ 1 }));
      reply(answerWith(question, "6.6.6.7", { name: "other.example" }));
      reply(answerWith(question, "192.0.2.7"));
    });
    const { port } = await startDns({ forward: true, resolvers: [upstream] });
    expect(await askUdp(port, questionOf("www.ExAmple", 99))).toMatchObject({ id: 99, data: ["192.0.2.7"] });
    expect(await askUdp(port, questionOf("web1.node.serf"))).toMatchObject({ data: ["10.0.0.1"] });
  });

  test("a DNS query received over TCP is forwarded over TCP", async () => {
    const kinds: boolean[] = [];
    const upstream = await startUpstream((question, reply, isUdp) => {
      kinds.push(isUdp);
      reply(answerWith(question, "192.0.2.8"));
    });
    const { port } = await startDns({ forward: true, resolvers: [upstream] });
    const { socket, messages } = open(port);
    socket.end(framed(questionOf("a.example", 1), questionOf("b.example", 2)));
    await waitFor(() => messages.length === 2, { what: "both answers" });
    expect(messages.map(({ id }) => id).sort()).toEqual([1, 2]);
    expect(kinds).toEqual([false, false]);
  });

  test("DNS forwarding tries the next resolver after a timeout, and answers SERVFAIL if none responds", async () => {
    let asked = 0;
    const silent = await startUpstream(() => {
      asked += 1;
    });
    const speaking = await startUpstream((question, reply) => reply(answerWith(question, "192.0.2.9")));
    const first = await startDns({ forward: true, resolvers: [silent, speaking], forward_timeout: "1s" });
    const answered = askUdp(first.port, questionOf("a.example"));
    await waitFor(() => asked === 1, { what: "the first to be asked" });
    await first.bench.advance(1_000);
    expect(await answered).toMatchObject({ data: ["192.0.2.9"] });

    const second = await startDns({ forward: true, resolvers: [silent], forward_timeout: "1s" });
    const failed = askUdp(second.port, questionOf("a.example"));
    for (const times of [2, 3]) {
      await waitFor(() => asked === times, { what: "it to be asked again" });
      await second.bench.advance(1_000);
    }
    expect(await failed).toMatchObject({ rcode: "SERVFAIL" });
  });

  test.each(["REFUSED", "SERVFAIL", "NOTIMP"] as const)(
    "DNS forwarding tries the next resolver after %s, and returns that code if the last one gives it",
    async (rcode) => {
      const asked: string[] = [];
      const failing = (code: Rcode) =>
        startUpstream((question, reply) => {
          asked.push(code);
          reply(failWith(question, code));
        });
      const first = await failing(rcode);
      const speaking = await startUpstream((question, reply) => reply(answerWith(question, "192.0.2.9")));
      const known = await startDns({ forward: true, resolvers: [first, speaking] });
      expect(await askUdp(known.port, questionOf("a.example"))).toMatchObject({
        rcode: "NOERROR",
        data: ["192.0.2.9"],
      });

      const unknown = await startDns({ forward: true, resolvers: [await failing("REFUSED"), first] });
      expect(await askUdp(unknown.port, questionOf("a.example", 99))).toMatchObject({ id: 99, rcode });
      expect(asked).toEqual([rcode, "REFUSED", rcode]);
    },
  );

  test("DNS forwarding returns NXDOMAIN from the first resolver without trying the next", async () => {
    const denying = await startUpstream((question, reply) => reply(failWith(question, "NXDOMAIN")));
    const speaking = await startUpstream((question, reply) => reply(answerWith(question, "192.0.2.9")));
    const { port } = await startDns({ forward: true, resolvers: [denying, speaking] });
    expect(await askUdp(port, questionOf("a.example"))).toMatchObject({ rcode: "NXDOMAIN" });
  });

  test("DNS forwarding tries a resolver last for a minute after it timed out for two different names", async () => {
    let asked = 0;
    const silent = await startUpstream(() => {
      asked += 1;
    });
    const speaking = await startUpstream((question, reply) => reply(answerWith(question, "192.0.2.9")));
    const { bench, port } = await startDns({ forward: true, resolvers: [silent, speaking], forward_timeout: "1s" });
    const askAfterSilence = async (name: string): Promise<void> => {
      const before = asked;
      const answered = askUdp(port, questionOf(name));
      await waitFor(() => asked === before + 1, { what: "the silent one to be asked" });
      await bench.advance(1_000);
      expect(await answered).toMatchObject({ data: ["192.0.2.9"] });
    };
    for (const name of ["a.example", "a.example", "b.example"]) await askAfterSilence(name);
    expect(await askUdp(port, questionOf("c.example"))).toMatchObject({ data: ["192.0.2.9"] });
    expect(asked).toBe(3);
    await bench.advance(60_000);
    await askAfterSilence("c.example");
  });

  test.each(["one name", "many names"])(
    "the DNS plugin forwards at most 256 queries for %s at a time",
    async (kind) => {
      let asked = 0;
      const silent = await startUpstream(() => {
        asked += 1;
      });
      const { port, bench } = await startDns({ forward: true, resolvers: [silent] });
      const socket = await udpSocket();
      let failed = 0;
      socket.on("message", (bytes) => {
        if (read(bytes).rcode === "SERVFAIL") failed += 1;
      });
      for (let id = 0; id < 300; id++) {
        socket.send(questionOf(kind === "one name" ? "a.example" : `${id}.example`, id), port, loopback);
        // A few at a time, so that no buffer overflows.
        if (id % 20 === 19) await bench.settle();
      }
      await waitFor(() => failed === 44 && asked === 256, { what: "44 to be turned away and 256 to be asked" });
    },
  );

  test("the DNS plugin answers SERVFAIL if its only resolver is its own address", async () => {
    const port = await sandbox.port();
    const own = `${loopback}:${port}`;
    const options = { listen: [own], forward: true, resolvers: [own] };
    const bench = await createPluginBench(plugin, { options }).start();
    closes.push(() => bench.stop());
    expect(await askUdp(port, questionOf("a.example"))).toMatchObject({ rcode: "SERVFAIL" });
  });
});

/** One question over TCP. */
async function askTcp(port: number, question: Buffer) {
  const { socket, messages } = open(port);
  socket.end(framed(question));
  await waitFor(() => messages.length === 1, { what: "the answer" });
  return messages[0];
}

const startSpeaking = () => startUpstream((question, reply) => reply(answerWith(question, "192.0.2.9")));
const spoken = { rcode: "NOERROR", data: ["192.0.2.9"] };

// The time of a bench stands still, so an answer in these tests has waited for no time limit.
describe.each([
  ["UDP", askUdp],
  ["TCP", askTcp],
])("DNS forwarding over %s", (protocol, ask) => {
  test.each([
    // As without a route, the system refuses to connect a socket to a broadcast address.
    ["that cannot be reached", async () => "127.255.255.255"],
    ["at port 0", async () => `${loopback}:0`],
    ["whose port is closed", async () => `${loopback}:${await sandbox.port()}`],
    ["whose IPv6 port is closed", async () => `[::1]:${await sandbox.port()}`],
  ])("skips a resolver %s", async (_, address) => {
    const { port } = await startDns({ forward: true, resolvers: [await address(), await startSpeaking()] });
    expect(await ask(port, questionOf("a.example"))).toMatchObject(spoken);
  });

  /** A resolver that passes each question to `target` with another ID, port and letter case, and relays the answer. */
  async function startRelay(target: () => number, over: string, retriesMax = 0) {
    const relay = { address: "", asked: 0, refusesProbes: false };
    const pass = (question: Buffer, reply: (bytes: Buffer) => void, retries: number): void => {
      const { id = 0, questions = [] } = decode(question);
      const passed = questionOf(questions[0]!.name.toUpperCase(), id ^ 1, questions[0]!.type);
      const receive = (answer: Buffer): void => {
        if (read(answer).rcode === "SERVFAIL" && retries > 0) pass(question, reply, retries - 1);
        else reply(Buffer.concat([question.subarray(0, 2), answer.subarray(2)]));
      };
      if (over === "UDP") {
        void udpSocket().then((socket) => socket.once("message", receive).send(passed, target(), loopback));
      } else {
        const socket = connect(target(), loopback).on("error", () => undefined);
        socket.once("data", (bytes) => receive(bytes.subarray(2))).end(framed(passed));
      }
    };
    relay.address = await startUpstream((question, reply) => {
      relay.asked += 1;
      if (relay.refusesProbes && decode(question).questions![0]!.type !== "A") reply(failWith(question, "NOTIMP"));
      else pass(question, reply, retriesMax);
    });
    return relay;
  }

  /** A loop that goes on behind the client's answer would send packets during these round trips. */
  async function expectZone(port: number): Promise<void> {
    for (let count = 0; count < 20; count++)
      expect(await askUdp(port, questionOf("web1.node.serf"))).toMatchObject({ data: ["10.0.0.1"] });
  }

  test.each(["UDP", "TCP"])("skips a resolver that passes questions back over %s, and warns once", async (over) => {
    const relay = await startRelay(() => port, over);
    const { port, bench } = await startDns({ forward: true, resolvers: [relay.address, await startSpeaking()] });
    for (const name of ["a.example", "a.example", "b.example"])
      expect(await ask(port, questionOf(name))).toMatchObject(spoken);
    await expectZone(port);
    expect(relay.asked).toBe(3 * (over === protocol ? 2 : 3));
    expect(bench.log.filter((line) => line.includes("WARN"))).toEqual([expect.stringContaining(relay.address)]);
  });

  test.each([1, 3])("answers SERVFAIL if all of %i resolvers pass questions back and retry them", async (count) => {
    const relays = [];
    while (relays.length < count) relays.push(await startRelay(() => port, protocol, 2));
    const { port } = await startDns({ forward: true, resolvers: relays.map(({ address }) => address) });
    expect(await ask(port, questionOf("a.example"))).toMatchObject({ rcode: "SERVFAIL" });
    await expectZone(port);
    expect(relays.map(({ asked }) => asked)).toEqual(relays.map(() => 2));
  });

  test("does not forward a question for a second after its loop has failed, so that retries end", async () => {
    const relay = await startRelay(() => port, protocol, 2);
    const closed = `${loopback}:${await sandbox.port()}`;
    const { port, bench } = await startDns({ forward: true, resolvers: [relay.address, closed] });
    for (const asked of [2, 4]) {
      expect(await ask(port, questionOf("a.example"))).toMatchObject({ rcode: "SERVFAIL" });
      await expectZone(port);
      expect(relay.asked).toBe(asked);
      await bench.advance(1_000);
    }
  });

  test.each(["first", "second"])("of two plugins that ask each other finds the resolver of the %s", async (which) => {
    const [relay, speaking] = [await startRelay(() => first.port, protocol), await startSpeaking()];
    const further = (name: string) => (name === which ? [speaking] : []);
    const second = await startDns({ forward: true, resolvers: [relay.address, ...further("second")] });
    const first = await startDns({ forward: true, resolvers: [`${loopback}:${second.port}`, ...further("first")] });
    expect(await ask(first.port, questionOf("a.example"))).toMatchObject(spoken);
    await expectZone(first.port);
    expect(relay.asked).toBe(2);
  });

  test.each([
    ["SERVFAIL", 0],
    ["NOERROR", 1],
  ])("ends a loop that refuses unknown types with %s, beside %i sound resolvers", async (rcode, sound) => {
    const relay = Object.assign(await startRelay(() => port, protocol, 2), { refusesProbes: true });
    const resolvers = [relay.address, ...(sound > 0 ? [await startSpeaking()] : [])];
    const { port, bench } = await startDns({ forward: true, resolvers });
    const answered = ask(port, questionOf("a.example"));
    // Over TCP, the loop waits for the time limit of each round, after the question, its probe and 16 repeats.
    for (const asked of protocol === "TCP" ? [18, 36].slice(0, 2 - sound) : []) {
      await waitFor(() => relay.asked === asked, { what: "the loop to stand still" });
      await expectZone(port);
      await bench.advance(1_500);
    }
    expect(await answered).toMatchObject({ rcode });
    await expectZone(port);
    expect(relay.asked).toBeLessThanOrEqual(257);
  });

  test("answers the other clients at once if the question of one is lost", async () => {
    let asked = 0;
    const losing = await startUpstream((question, reply) => ++asked > 1 && reply(answerWith(question, "192.0.2.9")));
    const { port, bench } = await startDns({ forward: true, resolvers: [losing] });
    const unlucky = ask(port, questionOf("a.example"));
    await waitFor(() => asked === 1, { what: "the lost question" });
    for (const id of [2, 3, 4]) expect(await ask(port, questionOf("a.example", id))).toMatchObject({ ...spoken, id });
    await bench.advance(1_500);
    expect(await unlucky).toMatchObject(spoken);
  });

  test("does not mistake clients with the same question for a loop", async () => {
    const held: (() => void)[] = [];
    let isSlow = true;
    const slow = await startUpstream((question, reply) => {
      held.push(() => reply(answerWith(question, "192.0.2.1")));
      if (!isSlow) held.at(-1)!();
    });
    const { port, bench } = await startDns({ forward: true, resolvers: [slow, await startSpeaking()] });
    const ids = Array.from({ length: 20 }, (_, id) => id);
    const answers = Promise.all(ids.map((id) => ask(port, questionOf("a.example", id))));
    await waitFor(() => held.length >= 2, { what: "two questions at the resolver" });
    isSlow = false;
    for (const answer of held.reverse()) answer();
    expect(await answers).toMatchObject(ids.map((id) => ({ id, data: ["192.0.2.1"] })));
    expect(bench.log.join()).not.toContain("WARN");
  });
});

test("DNS forwarding skips a resolver that sends garbage: at once over TCP, and after the time limit over UDP", async () => {
  let asked = 0;
  const garbling = await startUpstream((question, reply) => {
    for (const bytes of [Buffer.alloc(0), Buffer.alloc(600, 255), question.subarray(0, 11)]) reply(bytes);
    asked += 1;
  });
  const { port, bench } = await startDns({ forward: true, resolvers: [garbling, await startSpeaking()] });
  expect(await askTcp(port, questionOf("a.example"))).toMatchObject(spoken);
  const answered = askUdp(port, questionOf("a.example"));
  await waitFor(() => asked === 2, { what: "the question over UDP" });
  await bench.advance(1_500);
  expect(await answered).toMatchObject(spoken);
});
