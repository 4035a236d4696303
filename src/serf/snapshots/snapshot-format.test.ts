import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { utf8Encode } from "../../base/bytes.ts";
import { emptySnapshot, readSnapshot, renderSnapshot, type SnapshotState } from "./snapshot-format.ts";

function read(text: string, keepsOnLeave = false) {
  return readSnapshot(utf8Encode(text), keepsOnLeave);
}

describe("reading a snapshot", () => {
  test("the snapshot reader uses the last line for each member and each clock", () => {
    const text =
      "alive: a 10.0.0.1:7946\nalive: b 10.0.0.2:7946\nclock: 3\nevent-clock: 4\nquery-clock: 5\n" +
      "not-alive: a\nalive: b 10.0.0.9:7000\nclock: 7\n";
    expect(read(text)).toMatchObject({
      state: { alive: new Map([["b", "10.0.0.9:7000"]]), failed: new Map(), clock: 7, eventClock: 4, queryClock: 5 },
      isTorn: false,
      warnings: [],
    });
  });

  test("a snapshot lists the latest 1,024 events, and counts all earlier Lamport times as reported", () => {
    const lines = Array.from({ length: 1_030 }, (_, index) => `# event: ${index + 1} 7\nevent-clock: ${index + 1}\n`);
    const { reported } = read(lines.join("")).state;
    expect([reported.floorTime, [...reported.all].length, reported.newestTime]).toEqual([6, 1_024, 1_030]);
  });

  test("the snapshot reader splits name and address at the last space", () => {
    expect(read("alive: my node one [::1]:7946\n").state.alive).toEqual(new Map([["my node one", "[::1]:7946"]]));
  });

  test("the snapshot reader lists a member as failed until a later line marks it alive or not alive", () => {
    const failed = "alive: a 1.1.1.1:1\nnot-alive: a\n# failed: a 1.1.1.1:1\n";
    expect(read(failed).state).toMatchObject({ alive: new Map(), failed: new Map([["a", "1.1.1.1:1"]]) });
    expect(read(`${failed}alive: a 1.1.1.1:2\n`).state.failed.size).toBe(0);
    expect(read(`${failed}not-alive: a\n`).state.failed.size).toBe(0);
  });

  test("a leave line in a snapshot clears all earlier state, unless rejoin after leave is enabled", () => {
    const text = "alive: a 1.1.1.1:1\nclock: 3\nevent-clock: 4\nquery-clock: 5\n# failed: b 1.1.1.1:2\nleave\n";
    expect(read(text).state).toEqual(emptySnapshot());
    expect(read(text, true).state).toMatchObject({
      alive: new Map([["a", "1.1.1.1:1"]]),
      failed: new Map([["b", "1.1.1.1:2"]]),
      clock: 3,
      eventClock: 4,
      queryClock: 5,
    });
    expect(read(`${text}alive: c 1.1.1.1:3\n`).state.alive.size).toBe(1);
  });

  test("the snapshot reader skips comments and coordinates silently, and warns about invalid lines", () => {
    const text =
      "# failed: \n# other\n#\ncoordinate: {}\nalive: a\nclock: 1x\nevent-clock: 99999999999999999999\nquery-clock: \nwhat\n";
    expect(read(text).warnings).toEqual([
      "Failed to parse address: alive: a",
      "Failed to convert clock time: 1x",
      "Failed to convert event clock time: 99999999999999999999",
      "Failed to convert query clock time: ",
      "Unrecognized snapshot line: what",
    ]);
  });

  test("the snapshot reader skips an incomplete last line and marks the file as torn", () => {
    const { state, isTorn, warnings } = read("clock: 12\nclock: 3");
    expect({ clock: state.clock, isTorn, warnings }).toEqual({ clock: 12, isTorn: true, warnings: [] });
    expect(read("").isTorn).toBe(false);
  });

  const alive = new Map([["b", "10.0.0.2:7946"]]);
  const sample = "alive: a 10.0.0.1:7946\nalive: b 10.0.0.2:7946\nclock: 7\nnot-alive: a\n";

  test.each([
    ["with Windows line ends", utf8Encode(sample.replaceAll("\n", "\r\n"))],
    [
      "with Windows line ends, and lines that were added later",
      utf8Encode(`${sample.slice(0, 22)}\r${sample.slice(22)}`),
    ],
    ["with the line ends of old Macs", utf8Encode(sample.replaceAll("\n", "\r"))],
    ["with blank lines and blanks at line ends", utf8Encode(`${sample.replaceAll("\n", "  \r\n")}\n  \n`)],
    ["with a byte-order mark", utf8Encode(`\ufeff${sample}`)],
    ["in UTF-16", Uint8Array.from(Buffer.from(`\ufeff${sample}`, "utf16le"))],
  ])("a snapshot file %s is read and marked for rewriting", (_, bytes) => {
    expect(readSnapshot(bytes, false)).toEqual({
      state: { ...emptySnapshot(), alive, clock: 7 },
      isTorn: true,
      warnings: [],
    });
  });

  test("the snapshot reader ignores blank lines", () => {
    expect(read(`\n${sample}\n \n`)).toMatchObject({ state: { alive, clock: 7 }, isTorn: false, warnings: [] });
  });

  test("the snapshot reader accepts a final leave line without a line end or with a Windows line end", () => {
    for (const leave of ["leave", "leave\r\n"]) expect(read(`${sample}${leave}`).state.alive.size).toBe(0);
    expect(read(`${sample}leav`).state.alive.size).toBe(1);
  });

  test("the snapshot reader keeps a carriage return that is part of a member name", () => {
    expect(read("alive: a\r 1.1.1.1:1\nalive: a 1.1.1.1:2\nnot-alive: a\r\n").state.alive).toEqual(
      new Map([["a", "1.1.1.1:2"]]),
    );
  });

  test.each([
    ["at the end", `${sample}${"\0".repeat(4000)}`],
    [
      "in the middle, where the agent started again",
      `alive: a 10.${"\0".repeat(500)}alive: b 10.0.0.2:7946\nclock: 7\n`,
    ],
    ["with the rest of a longer line after them", `${sample}event-\0\0clock: 99\nnot-alive: please \0leave\n`],
    ["in a line of their own", `\0\0\0\n${sample}`],
  ])("the snapshot reader warns about zero bytes %s, and reads the intact lines", (_, text) => {
    expect(read(text)).toEqual({
      state: { ...emptySnapshot(), alive, clock: 7 },
      isTorn: true,
      warnings: ["The snapshot has zero bytes, as a power failure leaves them"],
    });
  });

  test("the snapshot reader skips merged or truncated lines with a warning", () => {
    const joined = ["alive: c 10.0alive: d 10.0.0.4:7946", "alive: c 10.0clock: 8", "not-alive: calive: d 1.1.1.1:1"];
    const cut = ["alive: c 10.0.0.", "alive: c 7"];
    expect(read(`${sample}${[...joined, ...cut].join("\n")}\n`)).toMatchObject({
      state: { alive, clock: 7 },
      warnings: [
        ...joined.map((line) => `Damaged snapshot line: ${line}`),
        ...cut.map((line) => `Failed to parse address: ${line}`),
      ],
    });
  });

  test("the snapshot reader skips a member name that is not UTF-8, with a warning", () => {
    const bytes = Uint8Array.from(Buffer.from(`alive: M\xfcnchen 10.0.0.3:7946\n${sample}`, "latin1"));
    expect(readSnapshot(bytes, false)).toMatchObject({
      state: { alive },
      warnings: ["Snapshot line is not UTF-8: alive: M\udcfcnchen 10.0.0.3:7946"],
    });
  });

  test("the snapshot reader returns at most 10 warnings and a summary for a file that is not a snapshot", () => {
    const { warnings } = read("x\n".repeat(5000));
    expect(warnings).toHaveLength(11);
    expect(warnings.at(-1)).toBe("Not read: 4990 more snapshot lines");
  });

  test("the snapshot reader never throws, whatever the file contains", async () => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => void readSnapshot(bytes, false)));
    const words = fc.constantFrom("alive: ", "not-alive: ", "# failed: ", "clock: ", "leave", "\n", " ", "a", "7", "#");
    await fc.assert(fc.property(fc.array(words), (parts) => void read(parts.join(""))));
  });
});

describe("rendering a snapshot", () => {
  const time = fc.integer({ min: 0, max: 2 ** 53 - 1 });
  const isName = (text: string) => !text.includes("\n") && text.trim() !== "";
  const name = fc.string({ unit: "grapheme", maxLength: 20 }).filter(isName);
  const addresses = fc
    .array(fc.tuple(name, fc.constantFrom("10.0.0.1:7946", "[fe80::1]:1")))
    .map((all) => new Map(all));

  test("a rendered snapshot is read back as the same state", async () => {
    const presence = fc.option(fc.record({ atMs: time, sinceMs: time, sinceTime: time }), { nil: undefined });
    const events = fc.array(fc.tuple(fc.integer({ min: 10, max: 20 }), fc.nat()));
    const record = {
      alive: addresses,
      failed: addresses,
      clock: time,
      queryClock: time,
      presence,
    };
    await fc.assert(
      fc.property(fc.record(record), fc.nat(9), events, (given, floorTime, listed) => {
        const { reported } = emptySnapshot();
        reported.addAllUntil(floorTime);
        for (const [eventTime, hash] of listed) reported.add(eventTime, hash);
        const state: SnapshotState = { ...given, reported, eventClock: reported.newestTime };
        for (const both of state.failed.keys()) state.alive.delete(both);
        const text = renderSnapshot(state, false);
        expect(read(text)).toEqual({ state, isTorn: false, warnings: [] });
        expect(read(`${renderSnapshot(state, true)}`, true).state).toEqual(state);
        expect(read(`${renderSnapshot(state, true)}`).state.alive.size).toBe(0);
      }),
    );
  });

  test("a rendered snapshot has HashiCorp Serf's format, with failed members as comments", () => {
    const alive = new Map([["a", "10.0.0.1:7946"]]);
    const failed = new Map([["b", "10.0.0.2:7946"]]);
    expect(renderSnapshot({ ...emptySnapshot(), alive, failed, clock: 7, eventClock: 3, queryClock: 1 }, true)).toBe(
      "alive: a 10.0.0.1:7946\nnot-alive: b\n# failed: b 10.0.0.2:7946\nclock: 7\nevent-clock: 3\nquery-clock: 1\nleave\n",
    );
  });
});
