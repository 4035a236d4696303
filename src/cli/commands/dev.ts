import { type Endpoint, parseEndpoint } from "../../base/address.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { boolean, choice, durationMs, integer, pairs, type ResolvedOptions, text } from "../../base/options/options.ts";
import { LocalCluster } from "../../local-cluster/local-cluster.ts";
import { adviseOnNodeCount } from "../advice.ts";
import { defineCommand, type Terminal } from "../command.ts";
import { percentage, split } from "../dev/option-types.ts";
import { DevSession } from "../dev/session.ts";
import { createView, type View } from "../dev/view.ts";

const options = {
  nodes: {
    type: integer(2, 10_000),
    default: 100,
    doc: "Number of agents. Each uses two sockets: for several hundred agents, raise the limit of open files (ulimit -n).",
    flag: "nodes",
  },
  rpcNodes: {
    type: integer(0, 10_000),
    default: 3,
    doc: "Number of agents that other commands can connect to, beginning with the first one.",
    flag: "rpc-nodes",
  },
  bind: {
    type: text(),
    default: "127.0.0.1:7946",
    doc: "Address and port of the first agent. The others use the next free ports. Port 0 chooses free ports.",
    flag: "bind",
    valueName: "address",
  },
  rpcAddress: {
    type: text(),
    default: "127.0.0.1:7373",
    doc: "RPC address and port of the first agent. The next ones use the ports after it. Port 0 chooses free ports.",
    flag: "rpc-addr",
    valueName: "address",
  },
  profile: {
    type: choice("lan", "wan", "local"),
    default: "lan",
    doc: "Timing profile of all agents, as in `serf agent`.",
    flag: "profile",
  },
  tags: { type: pairs(), default: {}, doc: "Set a tag on all agents. Repeatable.", flag: "tag" },
  encryptKey: {
    type: text(),
    default: "",
    doc: "Encrypt all messages with this key, from `serf keygen`.",
    flag: "encrypt",
    valueName: "key",
  },
  event: {
    type: text(),
    default: "",
    doc: "After all agents have joined, send this user event and time its spread.",
    flag: "event",
    valueName: "name=payload",
  },
  killShare: {
    type: percentage(),
    default: 0,
    doc: "Kill this share of the agents, such as 5%, and measure how soon the others notice.",
    flag: "kill",
  },
  split: {
    type: split(),
    default: undefined,
    doc: "Split the network in halves. Once both sides have detected the split, it lasts for this duration. For unequal parts, add percentages: 30s|10/90.",
    flag: "partition",
  },
  once: {
    type: boolean(),
    default: false,
    doc: "Exit with code 0 after the join and any -event, -kill and -partition, instead of running until Ctrl-C.",
    flag: "once",
  },
  timeoutMs: {
    type: durationMs(1_000, 86_400_000),
    default: 600_000,
    doc: "With -once: the time limit for the whole run. Exits with code 1 when it is reached.",
    flag: "timeout",
  },
  format: { type: choice("text", "json"), default: "text", doc: "Output format: text or json.", flag: "format" },
} as const;

type DevOptions = ResolvedOptions<typeof options>;

export const devCommand = defineCommand({
  name: "dev",
  usage: "[options]",
  synopsis: "Run a test cluster in one process",
  description: [
    "Run a test cluster of many agents in this process, each with its own sockets on loopback.",
    "The agents join each other, and the output shows when all member lists are complete. Other commands, such as `serf members`, connect to the first agent by default. Ctrl-C stops all agents.",
    "On a terminal, press k to kill nodes, p to split the network, h to heal it, e to send an event and q to quit. In a pipe or in the background, the output is one line per step, or one JSON object per step with -format=json.",
    "For virtual time and repeatable faults, use `serf simulate`. With more than 250 nodes, `serf dev` turns off fast failure detection (the agent option `fast_failure`), so members take longer to notice a killed node.",
  ],
  example: "dev -nodes 100 -kill 5% -partition 30s",
  wordAdvice: adviseOnNodeCount,
  options,
  run: ({ options }, terminal) => runDev(options, terminal),
});

async function runDev(options: DevOptions, terminal: Terminal): Promise<number> {
  const view = createView(options.format, terminal);
  let session: DevSession | undefined;
  try {
    const bind = readEndpoint("bind", options.bind);
    const rpc = readEndpoint("rpc-addr", options.rpcAddress);
    session = new DevSession(new LocalCluster({ ...options, bind, rpc }), view);
    const { promise: interrupted, interrupt } = watchInterrupts(terminal);
    const restore = bindKeys(session, terminal, interrupt);
    const played = runAllSteps(session, options);
    const ended = options.once ? played : played.then(() => interrupted);
    const code = await Promise.race([
      ended,
      interrupted,
      ...(options.once ? [failAfter(options.timeoutMs, view)] : []),
    ]);
    restore();
    view.report("stopping", "Stopping all nodes");
    await session.stop();
    return code;
  } catch (error) {
    if (!(error instanceof SerfError)) throw error;
    view.report("error", `${error.message}${adviseOnFileLimit(error)}`, { code: error.code, message: error.message });
    if (error.hint !== undefined) terminal.printError(error.hint);
    await session?.stop();
    return 1;
  }
}

async function runAllSteps(session: DevSession, options: DevOptions): Promise<number> {
  await session.formCluster();
  await session.runSteps(options);
  return 0;
}

/** Returns a promise that the first Ctrl-C resolves. The second Ctrl-C ends the process. */
function watchInterrupts(terminal: Terminal): { readonly promise: Promise<number>; readonly interrupt: () => void } {
  let interrupt = (): void => undefined;
  const promise = new Promise<number>((resolve) => {
    let isFirst = true;
    interrupt = () => {
      if (!isFirst) process.exit(1);
      isFirst = false;
      resolve(0);
    };
  });
  terminal.onInterrupt(() => interrupt());
  return { promise, interrupt: () => interrupt() };
}

function failAfter(afterMs: number, view: View): Promise<number> {
  return new Promise((resolve) => {
    setTimeout(() => {
      view.report("timeout", "The member lists were not complete within -timeout");
      resolve(1);
    }, afterMs).unref();
  });
}

function bindKeys(session: DevSession, { screen }: Terminal, interrupt: () => void): () => void {
  const keys: Readonly<Record<string, () => Promise<void> | void>> = {
    k: () => session.kill(0.05),
    p: () => session.partitionNetwork(0.5),
    h: () => session.heal(),
    e: () => session.sendEvent("dev"),
    q: interrupt,
    "\u0003": interrupt,
  };
  return screen?.onKey((key) => void keys[key]?.()) ?? (() => undefined);
}

function readEndpoint(flag: string, given: string): Endpoint {
  const endpoint = parseEndpoint(given);
  if (endpoint === undefined)
    throw new SerfError("INVALID_OPTION", `Invalid value "${given}" for -${flag}: use an IP address and a port`);
  return endpoint;
}

function adviseOnFileLimit(error: SerfError): string {
  return /EMFILE|too many open files/.test(messageOf(error.cause ?? error))
    ? ". Raise the limit of open files (ulimit -n), or start fewer nodes"
    : "";
}
