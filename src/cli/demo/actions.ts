/** What the demo's keys do. Each action prints a command, and then runs exactly that command. */

import { delimiter, dirname } from "node:path";
import { shellQuote } from "../../base/text/shell-quote.ts";
import { rpcAddressFromEnv } from "../../rpc/run-variables.ts";
import type { Terminal } from "../command.ts";
import { isStandalone, readInvocation } from "../process/process-name.ts";
import type { DemoCluster, WebMember } from "./cluster.ts";
import { defaultRpcPort } from "./ports.ts";

export interface ActionLog {
  command(line: string): void;
  output(line: string): void;
}

export class DemoActions {
  private readonly cluster: DemoCluster;
  private readonly log: ActionLog;
  private readonly programName: string;
  private readonly connectionFlags: readonly string[];
  private sales = 0;

  constructor(cluster: DemoCluster, environment: Terminal["environment"], log: ActionLog) {
    this.cluster = cluster;
    this.log = log;
    this.programName = programName(environment["PATH"] ?? "");
    const { rpc } = cluster.ports;
    const isDefault = rpc === defaultRpcPort && rpcAddressFromEnv(environment) === "";
    this.connectionFlags = isDefault ? [] : [`-rpc-addr=127.0.0.1:${rpc}`];
  }

  /** Returns a command for the demo's cluster, as the user can type it. */
  formatCommand(command: string, ...args: string[]): string {
    return this.quote([command, ...this.connectionFlags, ...args]);
  }

  async kill(): Promise<WebMember> {
    const member = this.cluster.members.find(({ process }) => process !== undefined);
    if (member?.process === undefined) throw new Error("No web member runs. Press r to revive one.");
    const { ended, pid } = member.process;
    this.log.command(`kill -9 ${pid}  # the agent and the shop of ${member.name}`);
    process.kill(pid, "SIGKILL");
    await ended;
    return member;
  }

  async revive(): Promise<WebMember> {
    const member = this.cluster.members.find(({ process, endedAtMs }) => !process && endedAtMs !== undefined);
    if (member === undefined) throw new Error("All members run. Press k to kill one.");
    this.log.command(this.quote(this.cluster.agentArguments(member.name)));
    await this.cluster.startMember(member);
    return member;
  }

  /** Sends an event whose handler changes the banner of each shop. */
  async announceSale(): Promise<{ banner: string; exitCode: number | undefined }> {
    const banner = `${10 * (1 + (this.sales++ % 9))}% off`;
    return { banner, exitCode: await this.run("event", "sale", banner) };
  }

  async deploy(isBroken: boolean): Promise<{ version: string; exitCode: number | undefined }> {
    const served = [...this.cluster.visitor.last.values()].map(({ version }) => version);
    const version = `${nextVersion(served)}${isBroken ? "-broken" : ""}`;
    const limit = isBroken ? ["-health-timeout=5s"] : [];
    return { version, exitCode: await this.run("deploy", ...limit, "shop", version) };
  }

  private run(command: string, ...args: string[]): Promise<number | undefined> {
    const words = [command, ...this.connectionFlags, ...args];
    this.log.command(this.quote(words));
    // The output can suggest further commands, which begin with `serf`. Replace that word with this program's name,
    // because the `serf` in the user's PATH may be another program.
    const replaceProgramName = (line: string) => line.replace(/(?<=^ +)serf(?= )/, () => shellQuote(this.programName));
    return this.cluster.processes.start(words, (line) => this.log.output(replaceProgramName(line))).ended;
  }

  private quote(words: readonly string[]): string {
    return [this.programName, ...words].map(shellQuote).join(" ");
  }
}

/** Returns a version that is later than all of these, which the user may have deployed by hand. */
export function nextVersion(versions: readonly string[]): string {
  const latest = versions.toSorted(new Intl.Collator("en", { numeric: true }).compare).at(-1)!;
  const [, start, number] = /^(.*?)(\d+)$/.exec(latest) ?? [];
  return number === undefined ? `${latest}.1` : `${start}${BigInt(number) + 1n}`;
}

/**
 * Returns how to start this program in another terminal: "serf" if it is in the PATH, and otherwise its full path.
 * Folders in node_modules do not count, because `npx` adds them to the PATH only for this one command.
 */
function programName(searchPath: string): string {
  const path = isStandalone ? process.execPath : readInvocation().path;
  const folders = searchPath.split(delimiter).filter((folder) => !folder.includes("node_modules"));
  return path.endsWith("/serf") && folders.includes(dirname(path)) ? "serf" : path;
}
