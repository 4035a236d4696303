import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ChildProcesses } from "../host/processes/child-processes.ts";
import { BenchTimers } from "../plugins/runtime/bench-timers.ts";
import type { FromThread } from "../plugins/thread/messages.ts";
import type { AgentServices } from "./agent-services.ts";
import { PluginSession } from "./plugin-session.ts";
import type { ThreadListener } from "./worker-thread.ts";

/** Creates a session whose thread sends the messages that the test wants. All requests to the agent fail. */
function startSession() {
  const refuse = () => {
    throw new Error("refused");
  };
  const services = { sendEvent: refuse, ask: refuse, updateTags: refuse, leave: refuse, stop: () => undefined };
  const childProcesses = { run: refuse, start: refuse, signal: refuse, endAll: async () => undefined, killAll: refuse };
  const ended: (string | undefined)[] = [];
  let thread: ThreadListener | undefined;
  let isAlive = true;
  const session = new PluginSession(
    { source: { kind: "built-in", name: "web" }, instance: "web", options: {} },
    {
      members: () => [],
      setInstances: () => [],
      timers: new BenchTimers(),
      services: services as unknown as AgentServices,
      childProcesses: childProcesses as unknown as ChildProcesses,
      spawn: (_setup, listener) => {
        thread = listener;
        const terminate = () => {
          if (isAlive) listener.ended("terminated");
          isAlive = false;
        };
        return { post: () => undefined, terminate };
      },
      rivals: () => [],
      findMember: () => undefined,
      dataDirectory: refuse,
      rpcAccess: () => ({ address: "127.0.0.1:7373", authKey: "" }),
      use: refuse,
    },
    { loaded: refuse, started: () => undefined, notice: () => undefined, ended: (reason) => void ended.push(reason) },
  );
  const send = (message: unknown) => isAlive && thread?.received(message as FromThread);
  return { session, send, ended };
}

test.each([["a text"], [null], [7], [{ kind: "hello" }], [{ kind: "notice" }], [{ kind: "no-result", id: 1 }]])(
  "a plugin thread that sends the invalid message %j does not crash the agent",
  async (message) => {
    const { session, send, ended } = startSession();
    send(message);
    send({ kind: "stopped" });
    await session.ended;
    expect(ended).toHaveLength(1);
    if (ended[0] !== undefined) expect(ended[0]).toMatch(/^its thread sent an invalid message: /);
  },
);

const kinds: readonly FromThread["kind"][] = [
  ...(["loaded", "started", "notice", "request", "update-handled", "lines-taken"] as const),
  ...(["query-answer", "result", "no-result", "pong"] as const),
];
const requests = ["send-event", "ask-query", "update-tags", "leave", "data-directory", "run", "start-process", "use"];
/** Creates a message of a valid kind whose fields may be valid, invalid or missing. */
const nearlyMessage = fc.record(
  {
    kind: fc.constantFrom(...kinds),
    id: fc.oneof(fc.nat(3), fc.anything()),
    name: fc.oneof(fc.constantFrom(...requests), fc.anything()),
    notice: fc.oneof(
      fc.record({ kind: fc.constantFrom("failed", "answering", "log"), names: fc.anything(), reason: fc.anything() }),
      fc.anything(),
    ),
    input: fc.anything(),
    error: fc.anything(),
    process: fc.anything(),
    answer: fc.anything(),
    value: fc.anything(),
    bufferBytes: fc.anything(),
  },
  { requiredKeys: ["kind"] },
);

test("random messages from a plugin thread never throw in the agent, and the run always ends", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(nearlyMessage, fc.anything()), { maxLength: 8 }), async (messages) => {
      const { session, send, ended } = startSession();
      const call = session.call("action", "look", []).catch(() => "rejected");
      for (const message of messages) send(message);
      send({ kind: "stopped" });
      await Promise.all([session.ended, call]);
      expect(ended).toHaveLength(1);
    }),
    { numRuns: 300 },
  );
});
