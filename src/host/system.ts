/** What differs between Linux, macOS and Windows. Other Unix systems are treated like macOS. */

import { type ChildProcess, type SpawnOptions, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import type { ListenOptions } from "node:net";
import { win32 } from "node:path";
import { bytesToIp } from "../base/address.ts";

type Command = readonly [file: string, ...args: string[]];

/** The paths, commands and operations that depend on the operating system. */
export interface System {
  /** Whether files have an owner and a mode, and processes can handle signals. */
  readonly isUnix: boolean;
  readonly hostsFile: string;
  readonly npm: Command;
  /** The command that runs a line in the system's shell. */
  shell(line: string): Command;
  /** The shell syntax that expands an environment variable to a single word, in a line for `shell`. */
  shellVariable(name: string): string;
  /** The options of `spawn` for a command. With `asGroup`, `signalGroup` also reaches the command's children. */
  spawnOptions(command: readonly string[], asGroup: boolean): SpawnOptions;
  /**
   * Sends a signal to a process and its descendants. Windows ends them at once, whatever the signal. Returns false if
   * none of them is running. Throws a TypeError for an unknown signal.
   */
  signalGroup(child: ChildProcess, signal: NodeJS.Signals): boolean;
  /** An address on which only one process of this machine can listen. The system frees it when the process ends. */
  lockAddress(hostName: string, holder?: "agent"): ListenOptions;
  /** The interface of the default route, if that is known. */
  defaultInterface(): string | undefined;
  /** The IPv6 addresses that are temporary or deprecated. Empty on macOS and Windows, which list stable ones first. */
  expiringAddresses(): readonly string[];
  /**
   * Node does not list an interface that is down or has no carrier. Returns the addresses of such an interface, or
   * undefined if no interface of that name is known.
   */
  addressesOfIdleInterface(name: string): readonly string[] | undefined;
}

/** The TCP port of `lockAddress`, except on Linux. It is below the ports that systems give to outgoing connections. */
const lockPort = 27_946;

const macos: System = {
  isUnix: true,
  hostsFile: "/etc/hosts",
  npm: ["npm"],
  shell: (line) => ["/bin/sh", "-c", line],
  shellVariable: (name) => `"$${name}"`,
  spawnOptions: (_command, asGroup) => ({ detached: asGroup }),
  signalGroup({ pid }, signal) {
    try {
      return pid !== undefined && process.kill(-pid, signal);
    } catch (error) {
      if (error instanceof TypeError) throw error;
      return false;
    }
  },
  // The lock is a TCP port, because the file of a Unix socket would remain after a crash.
  lockAddress: (_, holder) => ({ host: "127.0.0.1", port: holder === "agent" ? lockPort + 1 : lockPort }),
  defaultInterface: () => undefined,
  expiringAddresses: () => [],
  addressesOfIdleInterface: () => undefined,
};

/** Linux's address flags IFA_F_TEMPORARY and IFA_F_DEPRECATED, as a mask for the flags in /proc/net/if_inet6. */
const temporaryOrDeprecated = 0x21;

const linux: System = {
  ...macos,
  // The leading zero byte makes this an abstract Unix socket, which has no file.
  lockAddress: (hostName, holder) => ({ path: `\0serf-ts${holder === "agent" ? "-agent" : ""}/${hostName}` }),
  defaultInterface: () =>
    readTable("/proc/net/route").find(([, destination]) => destination === "00000000")?.[0] ??
    readTable("/proc/net/ipv6_route").find((route) => route[1] === "00" && route[9] !== "lo")?.[9],
  expiringAddresses: () =>
    readTable("/proc/net/if_inet6")
      .filter(([, , , , flags = ""]) => (Number.parseInt(flags, 16) & temporaryOrDeprecated) !== 0)
      .flatMap(([hex = ""]) => bytesToIp(Buffer.from(hex, "hex")) ?? []),
  addressesOfIdleInterface(name) {
    const env = { PATH: `${process.env["PATH"] ?? "/usr/bin:/bin"}:/usr/sbin:/sbin` };
    const { status, stdout } = spawnSync("ip", ["-o", "addr", "show", "dev", name], { env, encoding: "utf8" });
    if (status === 0) return Array.from(stdout.matchAll(/ inet6? ([\da-f.:]+)/g), ([, address = ""]) => address);
    return /^[^/]+$/.test(name) && existsSync(`/sys/class/net/${name}`) ? [] : undefined;
  },
};

const system32 = win32.join(process.env["SystemRoot"] ?? "C:\\Windows", "System32");
/** With /s, cmd.exe removes the outer quotes of the line and no others. */
const cmd = [win32.join(system32, "cmd.exe"), "/d", "/s", "/c"] as const;

const windows: System = {
  isUnix: false,
  hostsFile: win32.join(system32, "drivers/etc/hosts"),
  // Node runs npm's script directly. npm.cmd would need a shell, which would interpret the arguments.
  npm: [process.execPath, win32.join(process.execPath, "../node_modules/npm/bin/npm-cli.js")],
  shell: (line) => [...cmd, `"${line}"`],
  shellVariable: (name) => `"%${name}%"`,
  // Arguments for cmd.exe are passed verbatim, because it does not understand Node's quoting. `detached` is not set,
  // because a detached process would open a console, and write its output there.
  spawnOptions: (command) => ({
    windowsHide: true,
    windowsVerbatimArguments: cmd.every((word, index) => command[index] === word),
  }),
  signalGroup(child) {
    // The id of a process that has ended may already belong to another one.
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return false;
    const tree = ["/pid", String(child.pid), "/t", "/f"];
    const { status } = spawnSync(win32.join(system32, "taskkill.exe"), tree, { stdio: "ignore", windowsHide: true });
    return status === 0 || child.kill();
  },
  lockAddress: macos.lockAddress,
  defaultInterface: () => undefined,
  expiringAddresses: () => [],
  addressesOfIdleInterface: () => undefined,
};

export function systemOf(platform: NodeJS.Platform): System {
  if (platform === "win32") return windows;
  return platform === "linux" ? linux : macos;
}

export const system = systemOf(process.platform);

function readTable(path: string): readonly (readonly string[])[] {
  try {
    return readFileSync(path, "utf8")
      .split("\n")
      .map((line) => line.split(/\s+/));
  } catch {
    return [];
  }
}
