import { describe, expect, test } from "vitest";
import { readConfig } from "./config-text.ts";
import { RuntimeServers, type SavedServerStates } from "./runtime-servers.ts";

const drainMs = 1_000;
const config = (...servers: string[]) =>
  readConfig(["backend web", ...servers.map((line) => ` server ${line}`)].join("\n"));

/** A worker that answers as HAProxy does, and remembers what it was told. */
class Worker {
  readonly told: string[] = [];
  /** Answers that replace the default ones, by the prefix of the command. */
  answers: Record<string, string> = {};
  /** What the runtimeServers's last filter has kept of an answer. */
  keptLines: string[] = [];
  connections = 0;
  nowMs = 0;
  isReachable = true;
  /** Rows of `show servers state`. Without the last two states, a server is up and checked. */
  rows: readonly string[];

  constructor(...rows: string[]) {
    this.rows = rows;
  }

  runtimeServers(savedState: SavedServerStates = { drained: [], settings: [] }): RuntimeServers {
    return new RuntimeServers({
      ask: async (command, keeps) => {
        if (keeps === undefined) return this.answer(command);
        this.keptLines = this.answer(command).split("\n").filter(keeps);
        return this.keptLines.join("\n");
      },
      nowMs: () => this.nowMs,
      acceptsConnection: async () => this.isReachable,
      drainMs,
      savedState,
    });
  }

  private answer(command: string): string {
    if (command === "show servers state")
      return [
        "1",
        "# be_name srv_name srv_addr srv_port srv_uweight srv_admin_state srv_op_state srv_check_state srv_id",
        ...this.rows.map((row, id) => `${row}${row.split(" ").length < 8 ? " 2 6" : ""} ${id}`),
      ].join("\n");
    if (command.startsWith("show stat"))
      return `# pxname,svname,qcur,scur\n${this.rows.map((row) => `web,${row.split(" ")[1]},0,${this.connections}`).join("\n")}`;
    this.told.push(command);
    const own = Object.keys(this.answers).find((prefix) => command.startsWith(prefix));
    if (own !== undefined) return this.answers[own]!;
    if (command.startsWith("add server")) return "New server registered.";
    if (command.includes("del server")) return "Server deleted.";
    return command.includes(" addr ") ? "IP changed from '1' to '2' by 'stats socket command'" : "";
  }
}

const one = config("a 10.0.0.1:80");
const takeOut = "set server web/a weight 0; disable agent web/a; set server web/a state drain";
const sticky = readConfig("backend web\n cookie S insert\n server a 10.0.0.1:80 check");
const markDown = "disable health web/a; set server web/a health down";

function leavingChecks(status: "alive" | "left" | "failed", isReachable = false, mayHaveRestarted = false) {
  return {
    statusOf: () => status,
    isReachable: async () => isReachable,
    mayHaveRestarted: async () => mayHaveRestarted,
  };
}

/** A server with one connection, which the runtimeServers has taken out. */
async function drained() {
  const worker = new Worker("web a 10.0.0.1 80 1 0");
  const runtimeServers = worker.runtimeServers();
  worker.connections = 1;
  await runtimeServers.reconcile(config(), one);
  worker.rows = ["web a 10.0.0.1 80 0 8"];
  return { worker, runtimeServers };
}

describe("the servers of a running HAProxy", () => {
  test("the plugin adds HAProxy servers and changes addresses and weights, without redundant commands", async () => {
    const worker = new Worker("web a 10.0.0.1 80 1 0", "web b 10.0.0.2 80 1 0");
    const before = config("a 10.0.0.1:80", "b 10.0.0.2:80");
    const wanted = config("a 10.0.0.9:81 weight 5", "b 10.0.0.2:80", "c [fd00::3]:80 check inter 2s");
    expect(await worker.runtimeServers().reconcile(wanted, before)).toEqual({ kind: "done" });
    expect(worker.told).toEqual([
      "set server web/a addr 10.0.0.9 port 81",
      "set server web/a weight 5",
      "add server web/c [fd00::3]:80 weight 1 check inter 2s id 2; enable health web/c; enable server web/c",
    ]);
  });

  test.each([
    ["check agent-check", ["enable health", "enable agent", "enable server"]],
    ["check agent-check no-check no-agent-check", ["enable server"]],
    ["check disabled", ["enable health"]],
  ])("a server with %j that the runtimeServers adds starts as one from the file", async (settings, commands) => {
    const worker = new Worker();
    await worker.runtimeServers().reconcile(config(`a 10.0.0.1:80 ${settings}`), config());
    expect(worker.told[0]!.split("; ").slice(1)).toEqual(commands.map((command) => `${command} web/a`));
  });

  test("the plugin leaves an HAProxy server alone that an operator has taken out of service", async () => {
    const worker = new Worker("web a 10.0.0.1 80 1 1");
    const same = config("a 10.0.0.1:80");
    expect(await worker.runtimeServers().reconcile(same, same)).toEqual({ kind: "done" });
    expect(worker.told).toEqual([]);
  });

  test("the plugin drains a removed HAProxy server and deletes it after its last connection closes", async () => {
    const { worker, runtimeServers } = await drained();
    await runtimeServers.deleteDrainedServers(leavingChecks("left"));
    expect(worker.told).toEqual([takeOut]);
    worker.connections = 0;
    expect(await runtimeServers.deleteDrainedServers(leavingChecks("left"))).toEqual({ kind: "done" });
    expect(worker.told.at(-1)).toBe("set server web/a state maint; del server web/a");
    expect(runtimeServers.leavingCount).toBe(0);
  });

  test.each([
    ["has left", leavingChecks("left", true), true],
    ["has left, and may be back behind a firewall", leavingChecks("left", true, true), false],
    ["has failed and is silent", leavingChecks("failed"), true],
    ["has failed, but its service answers", leavingChecks("failed", true), false],
    ["is alive", leavingChecks("alive"), false],
  ])(
    "after the drain time, the runtimeServers decides whether to close the connections of a member that %s",
    async (_, member, closes) => {
      const { worker, runtimeServers } = await drained();
      worker.nowMs = 100 * drainMs;
      await runtimeServers.deleteDrainedServers(member);
      expect(worker.told.includes("shutdown sessions server web/a")).toBe(closes);
    },
  );

  test("HAProxy connections get the full drain time if their member leaves after maintenance", async () => {
    const { worker, runtimeServers } = await drained();
    worker.nowMs = 5 * drainMs;
    await runtimeServers.deleteDrainedServers(leavingChecks("alive"));
    worker.nowMs += drainMs - 1;
    await runtimeServers.deleteDrainedServers(leavingChecks("left"));
    expect(worker.told).toEqual([takeOut]);
  });

  test("the plugin keeps a server while a request without a connection refers to it, and requests no reload", async () => {
    const { worker, runtimeServers } = await drained();
    worker.connections = 0;
    worker.answers = { "show sess": "0x1: proto=tcpv4 src=10.0.0.9:4 fe=web be=web srv=a ts=00" };
    for (worker.nowMs of [0, 250, 60_000])
      expect(await runtimeServers.deleteDrainedServers(leavingChecks("left"))).toEqual({ kind: "done" });
    expect(worker.told).toEqual([takeOut, "show sess", "show sess"]);
    worker.answers = { "show sess": "0x1: proto=tcpv4 src=10.0.0.9:4 fe=web be=api srv=a ts=00" };
    worker.nowMs += 1_000;
    await runtimeServers.deleteDrainedServers(leavingChecks("left"));
    expect(worker.keptLines).toEqual([]);
    expect(worker.told.at(-1)).toBe("set server web/a state maint; del server web/a");
  });

  test("the plugin keeps a server drained that HAProxy does not delete, and later requests a reload", async () => {
    const { worker, runtimeServers } = await drained();
    worker.answers = { "set server web/a state maint": "Server still has connections attached to it" };
    worker.connections = 0;
    expect(await runtimeServers.deleteDrainedServers(leavingChecks("left"))).toEqual({ kind: "done" });
    expect(worker.told.at(-1)).toBe("disable agent web/a; set server web/a state drain");
    worker.nowMs = 60_000;
    expect(await runtimeServers.deleteDrainedServers(leavingChecks("left"))).toMatchObject({
      why: expect.stringContaining("is not deleted"),
    });
  });

  test.each([false, true])(
    "the plugin restores a draining HAProxy server that is wanted again (after a restart: %s)",
    async (isNew) => {
      const { worker, runtimeServers } = await drained();
      await (isNew ? worker.runtimeServers() : runtimeServers).reconcile(one, config());
      expect(worker.told.slice(1)).toEqual([
        "set server web/a weight 1",
        "enable agent web/a",
        "set server web/a state ready",
      ]);
    },
  );

  test.each(["1 1", "1 8"])(
    "the plugin does not change an HAProxy server that an operator took out of service (state %s)",
    async (state) => {
      const worker = new Worker(`web a 10.0.0.1 80 ${state}`);
      const runtimeServers = worker.runtimeServers();
      await runtimeServers.reconcile(config(), one);
      await runtimeServers.deleteDrainedServers(leavingChecks("left"));
      await worker.runtimeServers().reconcile(one, config());
      expect(worker.told).toEqual([]);
    },
  );

  test("an operator's HAProxy weight survives a server's deletion, until the configured weight changes", async () => {
    const worker = new Worker("web a 10.0.0.1 80 7 0");
    const runtimeServers = worker.runtimeServers();
    await runtimeServers.reconcile(one, one);
    expect(worker.told).toEqual([]);
    await runtimeServers.reconcile(config(), one);
    worker.rows = [];
    await runtimeServers.reconcile(one, config());
    expect(worker.told.at(-1)).toContain("add server web/a 10.0.0.1:80 weight 7");
    worker.rows = ["web a 10.0.0.1 80 7 0"];
    await runtimeServers.reconcile(config("a 10.0.0.1:80 weight 2"), one);
    expect(worker.told.at(-1)).toBe("set server web/a weight 2");
  });

  test.each([
    ["cookie S insert", true],
    ["stick on src\n tcp-request content track-sc0 src", true],
    ["use-server a if TRUE", true],
    ["cookie S insert\n default-server on-marked-down shutdown-sessions", false],
    ["cookie S insert\n default-server track api/c", false],
    ["balance source", false],
  ])("in a backend with %j, the runtimeServers marks a leaving server as down: %s", async (rule, marksDown) => {
    const same = readConfig(`backend web\n ${rule}`);
    const worker = new Worker("web a 10.0.0.1 80 1 0");
    await worker.runtimeServers().reconcile(same, same);
    expect(worker.told).toEqual([marksDown ? `${takeOut}; ${markDown}` : takeOut]);
  });

  test.each([
    ["down", "0 2", 0],
    ["down, but a check is under way", "0 3", 1],
    ["up again", "2 2", 1],
  ])("the plugin repeats its mark unless a sticky server stays down: it is %s", async (_, health, count) => {
    const worker = new Worker(`web a 10.0.0.1 80 0 8 ${health}`);
    await worker.runtimeServers().drain(["web/a"], sticky);
    expect(worker.told).toHaveLength(count);
  });

  test("a server of a sticky backend that HAProxy does not delete is marked as down again", async () => {
    const worker = new Worker("web a 10.0.0.1 80 0 8 0 2");
    worker.answers = { "set server web/a state maint": "Server still has connections attached to it" };
    const runtimeServers = worker.runtimeServers();
    await runtimeServers.drain(["web/a"], sticky);
    await runtimeServers.deleteDrainedServers(leavingChecks("left"));
    expect(worker.told.at(-1)).toBe(`disable agent web/a; set server web/a state drain; ${markDown}`);
  });

  test.each([
    [true, "set server web/a state maint; set server web/a state ready"],
    [false, "set server web/a health down; set server web/a state ready"],
  ])(
    "after a crash, the runtimeServers restores a server that it marked as down (reachable: %s)",
    async (isReachable, last) => {
      const worker = new Worker("web a 10.0.0.1 80 0 8 0 2");
      worker.isReachable = isReachable;
      await worker.runtimeServers().reconcile(sticky, sticky);
      expect(worker.told).toEqual(["set server web/a weight 1", "enable health web/a; enable agent web/a", last]);
    },
  );

  test.each([
    ["was down and is unreachable starts down", "0 6", "check", false, true],
    ["was down and is reachable starts up", "0 6", "check", true, false],
    ["was down and has no check starts up", "0 0", "", false, false],
    ["was up starts up", "2 6", "check", false, false],
  ])("a returning server that %s, also in a reload", async (_, health, settings, isReachable, startsDown) => {
    const same = config(`a 10.0.0.1:80 ${settings}`);
    for (const isReload of [false, true]) {
      const worker = new Worker(`web a 10.0.0.1 80 1 0 ${health}`);
      const runtimeServers = worker.runtimeServers();
      await runtimeServers.reconcile(config(), same);
      worker.rows = [];
      worker.isReachable = isReachable;
      await (isReload
        ? runtimeServers.reload(config(), same, async () => {})
        : runtimeServers.reconcile(same, config()));
      expect(worker.told.join().includes("set server web/a health down")).toBe(startsDown);
    }
  });

  test("a restarted plugin remembers an operator's drain with weight 0 and the weights of deleted servers", async () => {
    const worker = new Worker("web a 10.0.0.1 80 1 0", "web b 10.0.0.2 80 7 0");
    const both = config("a 10.0.0.1:80", "b 10.0.0.2:80");
    const runtimeServers = worker.runtimeServers();
    await runtimeServers.reconcile(one, both);
    worker.rows = ["web a 10.0.0.1 80 0 8"];
    await worker.runtimeServers(await runtimeServers.prepareForRestart()).reconcile(both, one);
    expect(worker.told.slice(1)).toEqual([expect.stringContaining("add server web/b 10.0.0.2:80 weight 7")]);
  });

  test("the plugin restores an operator's server state and weight after an HAProxy reload", async () => {
    const worker = new Worker("web a 10.0.0.1 80 7 1");
    await worker.runtimeServers().reload(one, one, async () => void worker.told.push("reload"));
    expect(worker.told).toEqual(["reload", "set server web/a state maint", "set server web/a weight 7"]);
  });

  test("the plugin requests a reload if HAProxy refuses to add a server", async () => {
    const worker = new Worker();
    worker.answers = { "add server": "unknown keyword 'x'." };
    expect(await worker.runtimeServers().reconcile(config("a 10.0.0.1:80"), config())).toMatchObject({
      kind: "reload",
    });
  });

  test("the plugin adds an HAProxy server at run time with the settings of default-server", async () => {
    const worker = new Worker();
    const base = "defaults\n default-server check send-proxy";
    await worker.runtimeServers().reconcile(readConfig("backend web\n server a 10.0.0.1:80 inter 1s", base), config());
    expect(worker.told).toEqual([
      "add server web/a 10.0.0.1:80 weight 1 check send-proxy inter 1s id 1; enable health web/a; enable server web/a",
    ]);
  });

  test("the plugin leaves HAProxy servers alone that are defined by host name or by server-template", async () => {
    const worker = new Worker("web sorry 10.0.0.7 80 1 0", "web row2 10.0.0.8 80 1 0", "web row3 10.0.0.9 80 1 0");
    const same = readConfig(
      "backend web\n server sorry sorry.example:80 backup\n server-template row 2 row.example:80",
    );
    expect(await worker.runtimeServers().reconcile(same, same)).toEqual({ kind: "done" });
    expect(worker.told).toEqual([
      "set server web/row3 weight 0; disable agent web/row3; set server web/row3 state drain",
    ]);
  });

  test("the plugin requests an HAProxy reload if a server's settings change", async () => {
    const worker = new Worker("web a 10.0.0.1 80 1 0");
    const outcome = await worker.runtimeServers().reconcile(config("a 10.0.0.1:80 check"), config("a 10.0.0.1:80"));
    expect(outcome).toEqual({ kind: "reload", why: "server web/a has other settings" });
  });
});

test.each([
  ["a sticky backend with option persist is reloaded", "cookie S insert\n option persist", "", "reload"],
  ["a sticky backend that inherits that option is reloaded", "cookie S insert", "defaults\n option persist", "reload"],
  ["another sticky backend is not reloaded", "cookie S insert", "backend legacy\n option persist", "done"],
  ["a backend without sticky clients is not reloaded", "option persist", "", "done"],
])("if requests refer to a leaving server for ten seconds, %s", async (_, settings, base, outcome) => {
  const worker = new Worker("web a 10.0.0.1 80 1 0");
  const runtimeServers = worker.runtimeServers();
  await runtimeServers.reconcile(config(), readConfig(`backend web\n ${settings}\n server a 10.0.0.1:80`, base));
  worker.answers = { "show sess": "0x1: proto=tcpv4 src=10.0.0.9:4 fe=web be=web srv=a ts=00" };
  const outcomes: string[] = [];
  for (const nowMs of [0, 9_000, 10_000]) {
    worker.nowMs = nowMs;
    outcomes.push((await runtimeServers.deleteDrainedServers(leavingChecks("left"))).kind);
  }
  expect(outcomes).toEqual(["done", "done", outcome]);
  expect(worker.told.join()).not.toContain("del server");
});
