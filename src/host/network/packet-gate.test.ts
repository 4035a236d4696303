import { describe, expect, test } from "vitest";
import { PacketGate } from "./packet-gate.ts";

class Socket {
  nowMs = 0;
  /** Addresses of members. */
  members: readonly string[] = [];
  floods = 0;
  /** How often the gate counted a turn. */
  turns = 0;
  private endTurn: () => void = () => undefined;
  readonly gate = new PacketGate({
    afterTurn: (callback) => {
      this.endTurn = () => {
        this.endTurn = () => undefined;
        this.turns++;
        callback();
      };
    },
    nowMs: () => this.nowMs,
    members: () => this.members.map((address) => ({ address, port: 7946 })),
    flooded: () => void this.floods++,
  });

  /**
   * Simulates a turn of the event loop, one millisecond long, that reads these packets. Each packet is given as its
   * sender's address. Returns the accepted packets.
   */
  turn(packets: readonly string[]): string[] {
    this.nowMs += 1;
    const admitted = packets.filter((address) => this.gate.admits({ address, port: 7946 }, this.nowMs));
    this.endTurn();
    return admitted;
  }

  /**
   * Simulates full turns with packets of `flooder` and one packet of `other` each. Returns how many of each were
   * accepted.
   */
  flood(turns: number, flooder: string, other = "other"): { flooder: number; other: number } {
    const all = Array.from({ length: turns }, () => this.turn([...Array<string>(31).fill(flooder), other])).flat();
    return {
      flooder: all.filter((address) => address === flooder).length,
      other: all.filter((address) => address === other).length,
    };
  }
}

describe("the packet gate", () => {
  test("the packet gate admits all packets as long as the socket is drained now and then", () => {
    const socket = new Socket();
    for (let round = 0; round < 20; round++) {
      expect(socket.flood(400, "flooder").flooder).toBe(400 * 31);
      socket.turn(["other"]);
    }
    expect(socket.floods).toBe(0);
  });

  test("the packet gate rarely tracks event loop turns, and detects no flood, while traffic is light", () => {
    const socket = new Socket();
    for (let round = 0; round < 1_000; round++) {
      socket.turn(Array<string>(16).fill("other"));
      socket.nowMs += 5;
    }
    expect(socket.turns).toBe(0);
    for (let round = 0; round < 320; round++) socket.turn(["other"]);
    expect(socket.turns).toBeLessThanOrEqual(20);
    expect(socket.floods).toBe(0);
  });

  test("the packet gate limits a flooding non-member to its share, and still admits a member's packets", () => {
    const socket = new Socket();
    socket.members = ["other"];
    socket.flood(501, "flooder");
    expect(socket.floods).toBe(1);
    // In each window of 100 turns, the gate admits 32 packets of a member, and 64 of all non-members together.
    const { flooder, other } = socket.flood(1_000, "flooder");
    expect(flooder).toBeGreaterThanOrEqual(600);
    expect(flooder).toBeLessThanOrEqual(11 * 64);
    expect(other).toBeGreaterThanOrEqual(320);
  });

  test("the packet gate limits a flooding member to its own share, and still admits other members", () => {
    const socket = new Socket();
    socket.members = ["flooder", "other"];
    socket.flood(501, "flooder");
    const { flooder, other } = socket.flood(1_000, "flooder");
    expect(flooder).toBeLessThanOrEqual(11 * 32);
    expect(other).toBeGreaterThanOrEqual(320);
  });

  test("the packet gate admits all packets again after a flood subsides", () => {
    const socket = new Socket();
    socket.flood(600, "flooder");
    for (let turn = 0; turn < 200; turn++) socket.turn(["flooder"]);
    for (let turn = 0; turn < 300; turn++) expect(socket.turn(["flooder"])).toEqual(["flooder"]);
    socket.flood(600, "flooder");
    expect(socket.floods).toBe(2);
  });

  test("the packet gate admits a packet from each of 1,000 members during a flood", () => {
    const socket = new Socket();
    socket.flood(501, "flooder");
    socket.members = Array.from({ length: 1_000 }, (_, number) => `member-${number}`);
    // The next window starts.
    socket.flood(100, "flooder");
    const admitted = Array.from({ length: 32 }, (_, turn) =>
      socket.turn(socket.members.slice(32 * turn, 32 * turn + 32)),
    );
    expect(admitted.flat()).toEqual(socket.members);
  });

  test("the packet gate treats a removed member as a non-member during a flood", () => {
    const socket = new Socket();
    socket.members = ["former"];
    socket.flood(501, "flooder");
    expect(socket.flood(30, "flooder", "former").other).toBe(30);
    socket.members = [];
    socket.flood(100, "flooder");
    expect(socket.turn(["former"])).toEqual([]);
  });
});

test.each([
  [256, true],
  [257, false],
])("a flood admits 64 packets of strangers in 100 ms, and is over after %i refusals: %s", (refusals, isOver) => {
  const socket = new Socket();
  socket.flood(501, "flooder");
  const admitted = (count: number) => socket.turn(Array(count).fill("flooder")).length;
  expect([socket.floods, admitted(64 + refusals)]).toEqual([1, 64]);
  socket.nowMs += 98;
  expect([admitted(100), socket.floods]).toEqual([isOver ? 100 : 64, 1]);
});
