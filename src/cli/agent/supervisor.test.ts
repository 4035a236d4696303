import { expect, test } from "vitest";
import { type AgentSignal, type Supervision, superviseAgent } from "./supervisor.ts";

const never = new Promise<void>(() => undefined);

/** Creates an agent whose leave lasts as long as the test wants, and a way to send signals. */
function setUp(given: { leave?: () => Promise<void>; leaves?: boolean; reload?: () => Promise<void> } = {}) {
  const { leave = async () => undefined, leaves = true, reload = async () => undefined } = given;
  const said: string[] = [];
  const listeners = new Set<(signal: AgentSignal) => void>();
  let end: () => void = () => undefined;
  let giveUp: () => void = () => undefined;
  const supervision: Supervision = {
    agent: {
      ended: new Promise((resolve) => {
        end = resolve;
      }),
      leavesOn: () => leaves,
      leaveCluster: leave,
    },
    onSignal: (receive) => {
      listeners.add(receive);
      return () => listeners.delete(receive);
    },
    gaveUp: new Promise((resolve) => {
      giveUp = resolve;
    }),
    reload,
    say: (text) => said.push(text),
    gracefulTimeoutMs: 20,
  };
  const signal = (name: AgentSignal) => {
    for (const receive of [...listeners]) receive(name);
  };
  return { supervision, said, signal, end: () => end(), giveUp: () => giveUp(), listeners };
}

test("SIGINT makes the agent leave gracefully and exit with code 0", async () => {
  const { supervision, said, signal, listeners } = setUp();
  const exit = superviseAgent(supervision);
  signal("SIGINT");
  expect(await exit).toBe(0);
  expect(said).toEqual(["Caught signal: interrupt", "Gracefully shutting down agent..."]);
  expect(listeners.size).toBe(0);
});

test("a signal that is not configured to leave makes the agent exit with code 1 at once", async () => {
  const { supervision, said, signal } = setUp({ leaves: false });
  const exit = superviseAgent(supervision);
  signal("SIGTERM");
  expect(await exit).toBe(1);
  expect(said).toEqual(["Caught signal: terminated"]);
});

test("a second signal during a leave makes the agent exit with code 1", async () => {
  const { supervision, signal } = setUp({ leave: () => never });
  const exit = superviseAgent({ ...supervision, gracefulTimeoutMs: 3_600_000 });
  signal("SIGINT");
  signal("SIGINT");
  expect(await exit).toBe(1);
});

test("the agent exits with code 1 if its graceful leave times out", async () => {
  const { supervision, signal } = setUp({ leave: () => never });
  const exit = superviseAgent(supervision);
  signal("SIGINT");
  expect(await exit).toBe(1);
});

test("the agent prints the error and exits with code 1 if its leave fails", async () => {
  const { supervision, said, signal } = setUp({ leave: () => Promise.reject(new Error("Leave already in progress")) });
  const exit = superviseAgent(supervision);
  signal("SIGINT");
  expect(await exit).toBe(1);
  expect(said.at(-1)).toBe("Error: Leave already in progress");
});

test("SIGHUP reloads the configuration and the agent keeps running", async () => {
  let reloads = 0;
  const { supervision, said, signal } = setUp({
    reload: async () => {
      reloads += 1;
    },
  });
  const exit = superviseAgent(supervision);
  signal("SIGHUP");
  signal("SIGHUP");
  expect(reloads).toBe(2);
  expect(said).toEqual(["Caught signal: hangup", "Caught signal: hangup"]);
  signal("SIGINT");
  expect(await exit).toBe(0);
});

test("the exit code is 0 if the agent stops by itself, and 1 if it gives up joining", async () => {
  const left = setUp();
  const exitLeft = superviseAgent(left.supervision);
  left.end();
  expect(await exitLeft).toBe(0);
  const lost = setUp();
  const exitLost = superviseAgent(lost.supervision);
  lost.giveUp();
  expect(await exitLost).toBe(1);
});

test.each([
  ["is announced", () => Promise.resolve()],
  ["cannot be announced in time", () => never],
])("on SIGTERM for a restart that %s, the agent exits with code 75 and does not leave", async (_, prepareRestart) => {
  const { supervision, signal, said } = setUp({ leave: () => expect.unreachable() });
  const exit = superviseAgent({ ...supervision, prepareRestart });
  signal("SIGTERM");
  expect([await exit, said.at(-1)]).toEqual([75, "Stopping for a restart..."]);
});
