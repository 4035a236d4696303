import { describe, expect, test } from "vitest";
import { SerfCluster } from "../../../test/support/fakes/serf-cluster.ts";
import { utf8Encode } from "../../base/bytes.ts";

/** A node that is alone. `told` returns the user events that it has reported. */
function createNode() {
  const { serf, events } = new SerfCluster(1).start("a");
  const told = () => events.flatMap((event) => (event.kind === "user" ? [`${event.lamportTime} ${event.name}`] : []));
  return { serf, told };
}

describe("sending a user event", () => {
  test("sending a user event delivers it locally at once and advances the event clock", () => {
    const { serf, told } = createNode();
    serf.userEvent("deploy", utf8Encode("v1"), true);
    expect(told()).toEqual(["1 deploy"]);
    expect(serf.stats()["event_time"]).toBe("2");
  });

  test("sending the same user event twice creates two events", () => {
    const { serf, told } = createNode();
    serf.userEvent("deploy", utf8Encode("v1"), true);
    serf.userEvent("deploy", utf8Encode("v1"), true);
    expect(told()).toEqual(["1 deploy", "2 deploy"]);
  });

  test("the size limit of a user event counts the bytes of name and payload together", () => {
    const { serf } = createNode();
    expect(() => serf.userEvent("é", new Uint8Array(511), true)).toThrow(
      expect.objectContaining({
        code: "USER_EVENT_TOO_LARGE",
        message: "user event exceeds configured limit of 512 bytes before encoding",
      }),
    );
  });

  test("a user event that is too large after encoding is rejected without advancing the clock", () => {
    const { serf, told } = createNode();
    expect(() => serf.userEvent("x", new Uint8Array(511), true)).toThrow(
      "encoded user event exceeds configured limit of 512 bytes after encoding",
    );
    expect(serf.stats()["event_time"]).toBe("1");
    serf.userEvent("x", new Uint8Array(480), true);
    expect(told()).toEqual(["1 x"]);
  });

  test("an oversized user event is rejected at once, even while other events are queued", () => {
    const { serf } = createNode();
    for (let index = 0; index < 100; index++) serf.userEvent("x", new Uint8Array(0), true);
    expect(() => serf.userEvent("x", new Uint8Array(600), true)).toThrow("exceeds configured limit");
  });
});

describe("the pace of user events", () => {
  const payload = utf8Encode("");

  test("a node sends fewer events a second than its members remember for six seconds", () => {
    const cluster = new SerfCluster(1);
    const { serf } = cluster.start("a", { eventBufferLength: 600, eventsPerSecond: 5_000 });
    let sent = 0;
    for (let count = 0; count < 1_000; count++) serf.userEvent("a", payload, false, () => sent++);
    const atOnce = sent;
    cluster.network.run(2_000);
    expect(sent - atOnce).toBeCloseTo(200, -1);
  });

  test("a shutdown refuses the events that wait", () => {
    const { serf } = new SerfCluster(1).start("a", { eventsPerSecond: 1 });
    const errors = new Set<string>();
    for (let count = 0; count < 1_000; count++)
      serf.userEvent("a", payload, false, (error) => error && errors.add(`${error.code}: ${error.message}`));
    serf.shutdown();
    expect([...errors]).toEqual(["NOT_RUNNING: the node was shut down before the event could be sent"]);
  });
});
