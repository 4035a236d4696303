import { describe, expect, test } from "vitest";
import { serfVersions } from "../../../test/support/fakes/members.ts";
import type { Alive, Dead, NodeState, NodeStateRecord, Suspect } from "../../wire/messages.ts";
import {
  type AliveCircumstances,
  decideAlive,
  decideDead,
  decideSuspect,
  incarnationToRefute,
  isOutdated,
  type LocalNode,
  messageOfRecord,
} from "./transitions.ts";

const versions = { ...serfVersions, delegateCurrent: 4 };
const states: readonly NodeState[] = ["alive", "suspect", "dead", "left"];
const meta = (text: string): Uint8Array => Uint8Array.from(text, (character) => character.charCodeAt(0));

/** The entry of the local node "me" for the member "web". By default it is alive, incarnation 5, at 10.0.0.2:7946. */
function known(changes: Partial<LocalNode> = {}): LocalNode {
  const place = { address: "10.0.0.2", port: 7946 };
  return { ...place, meta: meta("a"), versions, state: "alive", incarnation: 5, stateChangedMs: 1_000, ...changes };
}

function alive(changes: Partial<Alive> = {}): Alive {
  const place = { address: "10.0.0.2", port: 7946 };
  return { kind: "alive", node: "web", incarnation: 6, ...place, meta: meta("a"), versions, ...changes };
}

function deps(changes: Partial<AliveCircumstances> = {}): AliveCircumstances {
  return {
    localName: "me",
    leaving: false,
    source: "heard",
    nowMs: 100_000,
    reclaimMs: 0,
    isAddressAllowed: () => true,
    veto: undefined,
    ...changes,
  };
}

describe("an alive message about another node", () => {
  test("an alive message adds an unknown node as a new member", () => {
    expect(decideAlive(undefined, alive({ incarnation: 1 }), deps())).toEqual({ kind: "new" });
  });

  test("an alive message with incarnation 0 does not add a member", () => {
    expect(decideAlive(undefined, alive({ incarnation: 0 }), deps())).toMatchObject({
      kind: "ignore",
      reason: "old",
    });
  });

  test("an alive message from outside the allowed networks does not add a member", () => {
    const verdict = decideAlive(undefined, alive(), deps({ isAddressAllowed: () => false }));
    expect(verdict).toEqual({
      kind: "ignore",
      reason: "not-allowed",
      warning: "Rejected node web (10.0.0.2): 10.0.0.2 is not allowed",
    });
  });

  test("an alive message without versions, as in protocol 1, adds a new member", () => {
    expect(decideAlive(undefined, alive({ versions: undefined }), deps())).toEqual({ kind: "new" });
  });

  test.each(states)(
    "an alive message with a lower or equal incarnation is ignored for a member in the state %s",
    (state) => {
      for (const incarnation of [4, 5]) {
        const verdict = decideAlive(known({ state }), alive({ incarnation, meta: meta("b") }), deps());
        expect(verdict).toEqual({ kind: "ignore", reason: "old" });
      }
    },
  );

  test.each<[NodeState, string, string]>([
    ["alive", "a", "nothing"],
    ["alive", "b", "updated"],
    ["suspect", "a", "nothing"],
    ["suspect", "b", "updated"],
    ["dead", "a", "joined"],
    ["dead", "b", "joined"],
    ["left", "a", "joined"],
    ["left", "b", "joined"],
  ])(
    "a newer alive message for a member in the state %s, with metadata '%s' after 'a', reports: %s",
    (state, text, change) => {
      expect(decideAlive(known({ state }), alive({ meta: meta(text) }), deps())).toEqual({ kind: "update", change });
    },
  );

  test("an alive message that changes only the versions causes no update event", () => {
    const verdict = decideAlive(known(), alive({ versions: { ...versions, delegateCurrent: 5 } }), deps());
    expect(verdict).toEqual({ kind: "update", change: "nothing" });
  });

  test("an alive message about another node is handled normally during a local leave or bootstrap", () => {
    expect(decideAlive(known(), alive(), deps({ leaving: true })).kind).toBe("update");
    expect(decideAlive(known(), alive({ incarnation: 5 }), deps({ source: "bootstrap" })).kind).toBe("ignore");
  });
});

describe("an alive message with invalid protocol versions", () => {
  test.each([
    [0, 5],
    [1, 0],
    [3, 2],
  ])("an alive message with the invalid protocol range %i to %i is ignored", (protocolMin, protocolMax) => {
    const message = alive({ versions: { ...versions, protocolMin, protocolMax } });
    for (const local of [undefined, known()]) {
      const warning = `Ignoring an alive message for 'web' (10.0.0.2:7946) because protocol version(s) are wrong: ${protocolMin} <= 2 <= ${protocolMax} should be >0`;
      expect(decideAlive(local, message, deps())).toEqual({ kind: "ignore", reason: "bad-versions", warning });
    }
  });
});

describe("the delegate's veto of alive messages", () => {
  test("an alive message that the delegate vetoes is ignored, with the reason in a warning", () => {
    const warning = "ignoring alive message for 'web': not one of us";
    for (const local of [undefined, known()]) {
      const verdict = decideAlive(local, alive(), deps({ veto: () => "not one of us" }));
      expect(verdict).toEqual({ kind: "ignore", reason: "vetoed", warning });
    }
  });

  test("an alive message that the delegate does not veto is accepted", () => {
    expect(decideAlive(undefined, alive(), deps({ veto: () => undefined })).kind).toBe("new");
  });

  test("an alive message without versions is ignored if the delegate has a veto", () => {
    const warning = "ignoring alive message for 'web' (10.0.0.2:7946) because Vsn is not present";
    const verdict = decideAlive(undefined, alive({ versions: undefined }), deps({ veto: () => undefined }));
    expect(verdict).toEqual({ kind: "ignore", reason: "bad-versions", warning });
  });

  test("the delegate's veto is skipped for the local node while it leaves, and for invalid versions", () => {
    const veto = (): string => {
      throw new Error("asked");
    };
    decideAlive(known(), alive({ node: "me" }), deps({ veto, leaving: true }));
    decideAlive(known(), alive({ versions: { ...versions, protocolMin: 0 } }), deps({ veto }));
  });
});

describe("an alive message from another address", () => {
  const moves: readonly [string, Partial<Alive>][] = [
    ["another address", { address: "10.0.0.3" }],
    ["another port", { port: 7947 }],
  ];

  test.each(moves)("an alive message with %s is a name conflict while the member is alive or suspect", (_, move) => {
    for (const state of ["alive", "suspect"] as const) {
      const verdict = decideAlive(known({ state }), alive({ ...move, incarnation: 99 }), deps({ reclaimMs: 1 }));
      expect(verdict).toEqual({ kind: "conflict" });
    }
  });

  test("an alive message from another port is a name conflict even with an old incarnation", () => {
    expect(decideAlive(known(), alive({ port: 1, incarnation: 1 }), deps()).kind).toBe("conflict");
  });

  test.each(moves)(
    "an alive message with %s reclaims the name of a left member at once, with any incarnation",
    (_, move) => {
      for (const incarnation of [1, 5, 6]) {
        const verdict = decideAlive(known({ state: "left" }), alive({ ...move, incarnation }), deps());
        expect(verdict).toEqual({ kind: "reclaim" });
      }
    },
  );

  test.each<[number, number, string]>([
    [0, 1_000_000, "conflict"],
    [5_000, 6_000, "conflict"],
    [5_000, 6_001, "reclaim"],
  ])(
    "with a reclaim time of %i ms, a new address at %i ms for a member that died at 1 s is a %s",
    (reclaimMs, nowMs, kind) => {
      const verdict = decideAlive(
        known({ state: "dead" }),
        alive({ port: 1, incarnation: 1 }),
        deps({ reclaimMs, nowMs }),
      );
      expect(verdict).toEqual({ kind });
    },
  );

  test("an alive message that moves a member outside the allowed networks is ignored", () => {
    const verdict = decideAlive(
      known({ state: "left" }),
      alive({ address: "1.2.3.4" }),
      deps({ isAddressAllowed: (address) => address !== "1.2.3.4" }),
    );
    expect(verdict).toMatchObject({ kind: "ignore", reason: "not-allowed" });
  });

  test("an alive message with a member's unchanged address is not checked against the allowed networks", () => {
    expect(decideAlive(known(), alive(), deps({ isAddressAllowed: () => false })).kind).toBe("update");
  });

  test("an alive message with the local node's name and another port is a name conflict", () => {
    expect(decideAlive(known(), alive({ node: "me", port: 1 }), deps()).kind).toBe("conflict");
  });
});

describe("an alive message about the local node", () => {
  const aboutMe = (changes: Partial<Alive> = {}): Alive => alive({ node: "me", ...changes });

  test("a node's own alive announcement adds it at the start and updates it later", () => {
    const own = deps({ source: "bootstrap" });
    expect(decideAlive(undefined, aboutMe({ incarnation: 1 }), own)).toEqual({ kind: "new" });
    expect(decideAlive(known(), aboutMe({ meta: meta("b") }), own)).toEqual({ kind: "update", change: "updated" });
    expect(decideAlive(known(), aboutMe({ incarnation: 5 }), own)).toEqual({ kind: "update", change: "nothing" });
    expect(decideAlive(known(), aboutMe({ incarnation: 4 }), own)).toEqual({ kind: "ignore", reason: "old" });
  });

  test("a received alive message about the local node is ignored before the node has announced itself", () => {
    expect(decideAlive(undefined, aboutMe(), deps())).toEqual({ kind: "ignore", reason: "unknown" });
  });

  test("an alive message about the local node is ignored while the node leaves", () => {
    for (const source of ["heard", "bootstrap"] as const) {
      const verdict = decideAlive(known(), aboutMe({ incarnation: 99 }), deps({ leaving: true, source }));
      expect(verdict).toEqual({ kind: "ignore", reason: "leaving" });
    }
  });

  test("an alive message about the local node with a lower incarnation is ignored", () => {
    expect(decideAlive(known(), aboutMe({ incarnation: 4, meta: meta("b") }), deps())).toMatchObject({
      reason: "old",
    });
  });

  test("an alive message about the local node with the same incarnation and content is ignored", () => {
    expect(decideAlive(known(), aboutMe({ incarnation: 5 }), deps())).toEqual({ kind: "ignore", reason: "old" });
  });

  test.each<[string, Partial<Alive>]>([
    ["other meta", { meta: meta("b") }],
    ["other versions", { versions: { ...versions, delegateMax: 4 } }],
    ["no versions", { versions: undefined }],
  ])("an alive message about the local node with the same incarnation but %s is refuted", (_, changes) => {
    const verdict = decideAlive(known(), aboutMe({ incarnation: 5, ...changes }), deps());
    expect(verdict).toEqual({ kind: "refute", accused: 5 });
  });

  test("an alive message about the local node with a higher incarnation is refuted, even if it is unchanged", () => {
    expect(decideAlive(known(), aboutMe({ incarnation: 9 }), deps())).toEqual({ kind: "refute", accused: 9 });
  });
});

describe("a suspect message", () => {
  const suspect = (changes: Partial<Suspect> = {}): Suspect => {
    return { kind: "suspect", node: "web", incarnation: 5, from: "db", ...changes };
  };
  const here = { localName: "me", leaving: false };

  test.each<[string, LocalNode | undefined, Partial<Suspect>, object]>([
    ["of an unknown node is ignored", undefined, {}, { kind: "ignore", reason: "unknown" }],
    ["with a lower incarnation is old", known(), { incarnation: 4 }, { kind: "ignore", reason: "old" }],
    ["with the same incarnation counts", known(), {}, { kind: "suspect" }],
    ["with a higher incarnation counts", known(), { incarnation: 6 }, { kind: "suspect" }],
    ["of a suspect confirms", known({ state: "suspect" }), {}, { kind: "confirm" }],
    [
      "with a higher incarnation of a suspect confirms",
      known({ state: "suspect" }),
      { incarnation: 6 },
      { kind: "confirm" },
    ],
    [
      "with a lower incarnation of a suspect is old",
      known({ state: "suspect" }),
      { incarnation: 4 },
      { kind: "ignore", reason: "old" },
    ],
    [
      "of one that is dead is ignored",
      known({ state: "dead" }),
      { incarnation: 6 },
      { kind: "ignore", reason: "gone" },
    ],
    ["of one that left is ignored", known({ state: "left" }), { incarnation: 6 }, { kind: "ignore", reason: "gone" }],
    ["of ourselves is refuted", known(), { node: "me" }, { kind: "refute", accused: 5 }],
    [
      "of ourselves with a higher incarnation is refuted above that",
      known(),
      { node: "me", incarnation: 8 },
      { kind: "refute", accused: 8 },
    ],
    [
      "of ourselves with a lower incarnation is old",
      known(),
      { node: "me", incarnation: 4 },
      { kind: "ignore", reason: "old" },
    ],
    [
      "of ourselves is ignored once we left",
      known({ state: "left" }),
      { node: "me" },
      { kind: "ignore", reason: "gone" },
    ],
  ])("a suspicion %s", (_, local, changes, verdict) => {
    expect(decideSuspect(local, suspect(changes), here)).toEqual(verdict);
  });
});

describe("a dead message", () => {
  const dead = (changes: Partial<Dead> = {}): Dead => {
    return { kind: "dead", node: "web", incarnation: 5, from: "db", ...changes };
  };
  const failed = { kind: "gone", state: "dead" };
  const left = { kind: "gone", state: "left" };

  test.each<[string, LocalNode | undefined, Partial<Dead>, boolean, object]>([
    ["of an unknown node is ignored", undefined, {}, false, { kind: "ignore", reason: "unknown" }],
    ["with a lower incarnation is old", known(), { incarnation: 4 }, false, { kind: "ignore", reason: "old" }],
    ["with the same incarnation counts", known(), {}, false, failed],
    ["with a higher incarnation counts", known(), { incarnation: 6 }, false, failed],
    ["of a suspect counts", known({ state: "suspect" }), {}, false, failed],
    ["told by the node itself means that it left", known(), { from: "web" }, false, left],
    [
      "of a suspect told by the node itself means that it left",
      known({ state: "suspect" }),
      { from: "web" },
      false,
      left,
    ],
    [
      "of one that is dead is ignored",
      known({ state: "dead" }),
      { incarnation: 6 },
      false,
      { kind: "ignore", reason: "gone" },
    ],
    [
      "told by the node itself does not turn dead into left",
      known({ state: "dead" }),
      { from: "web" },
      false,
      { kind: "ignore", reason: "gone" },
    ],
    [
      "of one that left is ignored",
      known({ state: "left" }),
      { incarnation: 6 },
      false,
      { kind: "ignore", reason: "gone" },
    ],
    ["of another counts while we leave", known(), {}, true, failed],
    ["of ourselves is refuted", known(), { node: "me", incarnation: 7 }, false, { kind: "refute", accused: 7 }],
    [
      "of ourselves in our own name is refuted: it is from before a restart",
      known(),
      { node: "me", from: "me" },
      false,
      { kind: "refute", accused: 5 },
    ],
    [
      "of ourselves with a lower incarnation is old",
      known(),
      { node: "me", incarnation: 4 },
      false,
      { kind: "ignore", reason: "old" },
    ],
    ["of ourselves in our own name while we leave is our leave", known(), { node: "me", from: "me" }, true, left],
    ["of ourselves told by others while we leave is not refuted", known(), { node: "me" }, true, failed],
  ])("a death %s", (_, local, changes, leaving, verdict) => {
    expect(decideDead(local, dead(changes), { localName: "me", leaving })).toEqual(verdict);
  });
});

describe("the incarnation of a refutation", () => {
  test.each([
    [5, 5, 6],
    [5, 3, 6],
    [5, 9, 10],
    [0, 0, 1],
    [5, 0xffff_fffe, 0xffff_ffff],
    [5, 0xffff_ffff, 0xffff_ffff],
    [0xffff_ffff, 3, 0xffff_ffff],
  ])(
    "a node at incarnation %i refutes an accusation at incarnation %i with incarnation %i",
    (current, accused, incarnation) => {
      expect(incarnationToRefute(current, accused)).toBe(incarnation);
    },
  );
});

describe("a push/pull entry", () => {
  const record = (changes: Partial<NodeStateRecord> = {}): NodeStateRecord => {
    const { kind: _kind, node: name, ...rest } = alive();
    return { name, ...rest, state: "alive", ...changes };
  };

  test.each<[NodeState, object]>([
    ["alive", alive()],
    ["suspect", { kind: "suspect", node: "web", incarnation: 6, from: "me" }],
    ["dead", { kind: "suspect", node: "web", incarnation: 6, from: "me" }],
    ["left", { kind: "dead", node: "web", incarnation: 6, from: "web" }],
  ])("a push/pull entry with the state %s is converted to the matching gossip message", (state, message) => {
    expect(messageOfRecord(record({ state }), "me")).toEqual(message);
  });

  test("a push/pull entry is skipped only if its message would be ignored, and unchanged entries are skipped", () => {
    for (const [state, localState, incarnation, address, node, text] of combinations()) {
      const entry = record({ state, incarnation, address, name: node, meta: meta(text) });
      const local = known({ state: localState });
      const message = messageOfRecord(entry, "me");
      const verdict =
        message.kind === "alive"
          ? decideAlive(local, message, deps())
          : message.kind === "suspect"
            ? decideSuspect(local, message, deps())
            : decideDead(local, message, deps());
      const outdated = isOutdated(
        entry.state,
        entry.incarnation,
        localState,
        local.incarnation,
        address === local.address,
        node === "me",
      );
      if (outdated) expect(verdict.kind).toBe("ignore");
      const nothingDiffers = state === localState && incarnation === 5 && address === local.address && node !== "me";
      if (nothingDiffers && state !== "suspect") expect(outdated).toBe(true);
    }
  });

  function combinations() {
    return states.flatMap((state) =>
      states.flatMap((localState) =>
        [4, 5, 6].flatMap((incarnation) =>
          ["10.0.0.2", "10.0.0.3"].flatMap((address) =>
            ["web", "me"].flatMap((node) =>
              ["a", "b"].map((text) => [state, localState, incarnation, address, node, text] as const),
            ),
          ),
        ),
      ),
    );
  }
});
