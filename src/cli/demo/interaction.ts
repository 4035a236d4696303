/** The demo without -once. It runs until the cluster's signal fires. */

import { messageOf } from "../../base/errors.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { sleepUnlessAborted } from "../../host/sleep.ts";
import { type Screen, supportsColour, type Terminal } from "../command.ts";
import { LiveBlock } from "../live-block.ts";
import { DemoActions } from "./actions.ts";
import type { DemoCluster } from "./cluster.ts";
import { describeRequests, describeSites, drawCluster, inColour, withoutColour } from "./view.ts";

const drawMs = 200;

export async function runWithKeys(cluster: DemoCluster, terminal: Terminal, screen: Screen, quit: () => void) {
  const { signal } = cluster;
  const block = new LiveBlock(screen);
  const paint = supportsColour(terminal) ? inColour : withoutColour;
  const print = (line: string) => void (signal.aborted || block.print(line));
  const actions = new DemoActions(cluster, terminal.environment, {
    command: (line) => print(`\n${paint("bold", `$ ${line}`)}`),
    output: (line) => print(escapeUnprintable(line)),
  });
  const keys = new Map<string, readonly [kind: string, act: () => Promise<unknown>]>([
    ["k", ["kill", () => actions.kill()]],
    ["r", ["start", () => actions.revive()]],
    ["e", ["event", () => actions.announceSale()]],
    ["d", ["deploy", () => actions.deploy(false)]],
    ["b", ["deploy", () => actions.deploy(true)]],
  ]);
  const running = new Set<string>();
  const stopReading = screen.onKey(async (key) => {
    if (key === "q" || key === "\u0003") return quit();
    const [kind, act] = keys.get(key) ?? [];
    if (kind === undefined || act === undefined) return;
    if (running.has(kind)) return print(`Wait until the last ${kind} has ended.`);
    running.add(kind);
    await act().catch((error: unknown) => print(messageOf(error)));
    running.delete(kind);
    if (kind === "kill" && running.has("deploy")) print("The deploy may now wait a minute for that member. Press r.");
  });
  signal.addEventListener("abort", stopReading);
  print(`Open the dashboard: ${cluster.dashboardLink}`);
  print(`In a second terminal, try: ${actions.formatCommand("members")}`);
  print("Press k to kill a web server, and watch where the requests go.");
  do block.show(drawCluster(cluster, paint, screen.columns));
  while (await sleepUnlessAborted(drawMs, signal));
}

/**
 * Runs the demo if it cannot read keys, as in a pipe. It prints commands that the user can type elsewhere, and a line
 * for each change of the cluster.
 */
export async function runWithoutKeys(cluster: DemoCluster, terminal: Terminal): Promise<void> {
  const { members, signal, visitor } = cluster;
  const actions = new DemoActions(cluster, terminal.environment, { command() {}, output() {} });
  for (const line of describeSites(cluster)) terminal.print(line);
  terminal.print(
    "The keys need a terminal, with the demo in its foreground. Add -once to play all steps, or type these commands:",
  );
  terminal.print(`  ${actions.formatCommand("members")}`);
  terminal.print(`  ${actions.formatCommand("deploy", "shop", "1.1")}`);
  terminal.print(`  kill -9 ${members[0]!.process?.pid}  # the agent and the shop of ${members[0]!.name}`);
  let shown = { state: "", failed: 0 };
  do {
    const state = members.map(({ name, status }) => `${name} ${status} ${visitor.last.get(name)!.version}`).join(", ");
    if (state !== shown.state || visitor.failed > shown.failed)
      terminal.print(`${state}: ${describeRequests(visitor)}`);
    shown = { state, failed: visitor.failed };
  } while (await sleepUnlessAborted(1_000, signal));
}
