import { describe, expect, test } from "vitest";
import { SerfCluster } from "../../../test/support/fakes/serf-cluster.ts";
import { utf8Encode } from "../../base/bytes.ts";

/** A node that is alone, with the events that it was told. */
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
