/**
 * A second system to install packages in: the files of this one, or of a folder, under a layer that takes every change, in namespaces of
 * its own. Nothing of it outlives the test: what runs in it ends with its holder, and the layer is in memory.
 */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { waitFor } from "../wait-for.ts";
import { RunningProcess } from "./processes.ts";

/** Where its parts are, as its holder sees them; `mount -t tmpfs` hides whatever is there, in its own namespace. */
const base = "/mnt";

export const unifiedControlGroups = existsSync("/sys/fs/cgroup/unified") ? "/sys/fs/cgroup/unified" : "/sys/fs/cgroup";
let bootedCount = 0;

/** With this machine's variables or its cache of compiled code, a result would depend on what has run here before. */
const environment = [
  "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
  "HOME=/root",
  "DEBIAN_FRONTEND=noninteractive",
  "LANG=C.UTF-8",
];
const emptyCache = "rm -rf /root/.cache/serf-ts; install -d -o root -m 0700 /root /root/.cache";

/** The Debian package runs /usr/bin/node. On this machine, that may be missing, or be older than the Node of the tests. */
const useOwnNode = `[ "$1" != / ] || [ /usr/bin/node -ef ${process.execPath} ] || ln -sf ${process.execPath} ${base}/root/usr/bin/node`;

/** $1: the folder below. $2: a package to bring along, or nothing. $3: a script that changes the files. $4: a disk, or nothing. */
const layers = `
set -e
if [ -n "$4" ]; then mount --bind "$4" ${base}; else mount -t tmpfs spare ${base}; fi
mkdir -p ${base}/upper ${base}/work ${base}/root
mount -t overlay -o "lowerdir=$1,upperdir=${base}/upper,workdir=${base}/work" overlay ${base}/root
mount -t proc proc ${base}/root/proc
[ "$2" = "" ] || cp "$2" ${base}/root/package.deb
${useOwnNode}
chroot ${base}/root sh -ec "${emptyCache}; $3"
ip link set lo up`;

/** Nothing runs in it but what tests start. */
const waiting = `${layers}
mount --rbind /dev ${base}/root/dev
echo ready
exec sleep infinity`;

/** systemd runs it. Kernel and devices are this machine's, so that it sees few of them and can set none. */
const booting = `${layers}
cd ${base}/root
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
if [ -n "$4" ]; then
  # Docker sets options of its own network, and cannot put its layers on an overlay.
  mount --bind /proc/sys/net proc/sys/net
  mkdir -p ../docker var/lib/docker
  mount --bind ../docker var/lib/docker
  cat /proc/sys/kernel/random/uuid >../boot_id
  mount --bind ../boot_id proc/sys/kernel/random/boot_id
fi
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs run run
mount -t tmpfs dev dev
for device in null zero full random urandom tty; do touch dev/$device; mount --bind /dev/$device dev/$device; done
mkdir -p dev/shm dev/pts dev/mqueue dev/hugepages old
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -sf /dev/null etc/systemd/system/getty.target
pivot_root . old
umount -l old
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio \\
  env -i container=spare PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system --show-status=false </dev/null`;

/** Why no spare system can be had here, or undefined: it takes root, overlay mounts and Debian's package manager. */
export function whyNoSpareSystem(): string | undefined {
  const script = `for program in dpkg dpkg-deb adduser deb-systemd-helper ip; do command -v $program >/dev/null || exit 2; done
    mount -t tmpfs spare ${base} && mkdir ${base}/u ${base}/w ${base}/m && mount -t overlay -o lowerdir=/,upperdir=${base}/u,workdir=${base}/w none ${base}/m`;
  const { status } = spawnSync("unshare", ["--mount", "--pid", "--net", "--fork", ...shell(script)]);
  if (status === 0) return undefined;
  return status === 2
    ? "not a Debian system, or adduser, init-system-helpers or iproute2 are not installed"
    : "no spare system: that takes root and overlay mounts";
}

export interface Outcome {
  readonly status: number;
  /** What it printed, errors included. */
  readonly output: string;
}

export interface SpareSystemOptions {
  /** The folder whose files it has: this system's own root by default. */
  readonly lower?: string;
  /** It is in it as /package.deb. */
  readonly packageFile?: string;
  /** Has systemd run it, with its services. */
  readonly boots?: boolean;
  /** A script that runs in it before the start. */
  readonly prepare?: string;
  /** With `boots`: a folder that keeps its changes for the next start. Such a system can run Docker. */
  readonly disk?: string;
  /** With `boots`: a script that runs before the start, in its network but with this system's files. */
  readonly connect?: string;
}

export class SpareSystem {
  private readonly holder: RunningProcess;
  private readonly lower: string;
  private readonly controlGroup: string | undefined;

  private constructor(holder: RunningProcess, lower: string, controlGroup: string | undefined) {
    this.holder = holder;
    this.lower = lower;
    this.controlGroup = controlGroup;
  }

  static async start(options: SpareSystemOptions = {}): Promise<SpareSystem> {
    const { lower = "/", packageFile = "", boots = false, prepare = "" } = options;
    const system = boots ? launchBooting(options) : launchWaiting(lower, packageFile, prepare);
    const { holder } = system;
    await waitFor(() => holder.exit !== undefined || system.isReady(), {
      what: "a spare system",
      witnesses: [holder],
      deadlineMs: 60_000,
    });
    if (holder.exit !== undefined) throw new Error(holder.describe());
    return system;
  }

  /** For `launch…` below. */
  static heldBy(holder: RunningProcess, lower: string, controlGroup?: string): SpareSystem {
    return new SpareSystem(holder, lower, controlGroup);
  }

  /** A process in its network namespace. */
  get pid(): number {
    return this.holder.pid;
  }

  /** Returns the path by which this machine reaches one of its files. Of one that boots. */
  pathOf(path: string): string {
    return `/proc/${this.findInit()}/root${path}`;
  }

  /** Resolves when it has shut down, also for a reboot. */
  async halted(): Promise<void> {
    await this.holder.exited;
  }

  /** Runs a script in it, as root. */
  run(script: string): Outcome {
    const { status, stdout } = spawnSync("nsenter", [...this.entering(), ...shell(script)], { encoding: "utf8" });
    return { status: status ?? -1, output: stdout };
  }

  /** Starts a program in it that runs until it is ended. */
  launch(script: string): RunningProcess {
    return new RunningProcess("nsenter", [...this.entering(), ...shell(script)], { title: script });
  }

  /** The files, folders and links that differ from those below; folders only where they are new. Of one that does not boot. */
  changes(): readonly string[] {
    const isNew = `-type d ! -exec test -d ${this.lower}/{} ;`;
    const find = `cd ${base}/upper && find . ( ! -type d ! -type c -o ${isNew} ) -print`.replace(/[();]/g, "\\$&");
    const outside = [...this.namespaces(), ...shell(find)];
    const { stdout } = spawnSync("nsenter", outside, { encoding: "utf8" });
    return stdout.split("\n").filter((line) => line !== "");
  }

  async close(): Promise<void> {
    await this.holder.kill();
    const group = this.controlGroup;
    if (group === undefined) return;
    const removal = `find ${group} -depth -type d -exec rmdir {} + 2>/dev/null; ! test -d ${group}`;
    await waitFor(() => spawnSync("sh", ["-c", removal]).status === 0, { what: `${group} to be empty` });
  }

  private isReady(): boolean {
    if (this.controlGroup === undefined) return this.holder.stdout.includes("ready");
    // Degraded: some unit failed, such as one that loads modules, which is as it should be.
    return /^(running|degraded)$/m.test(this.run("systemctl is-system-running").output);
  }

  private entering(): string[] {
    const root = this.controlGroup === undefined ? `${base}/root` : "/";
    return [...this.namespaces(), "env", "-i", ...environment, "chroot", root];
  }

  private namespaces(): string[] {
    const { pid } = this.holder;
    const target = `--target=${pid}`;
    if (this.controlGroup === undefined) return [target, "--mount", "--net", `--pid=/proc/${pid}/ns/pid_for_children`];
    return [`--target=${this.findInit()}`, "--mount", "--net", "--pid", "--uts", "--ipc", "--cgroup", "--root"];
  }

  /** Returns the process ID of its systemd. That is the holder's child, and has the new root. */
  private findInit(): string {
    return spawnSync("pgrep", ["-P", String(this.holder.pid)], { encoding: "utf8" }).stdout.trim();
  }
}

function launchWaiting(lower: string, packageFile: string, prepare: string): SpareSystem {
  const unshare = ["--mount", "--pid", "--net", "--fork", "--kill-child"];
  const args = [...unshare, "sh", "-c", waiting, "sh", lower, packageFile, prepare];
  return SpareSystem.heldBy(new RunningProcess("unshare", args, { title: "spare system" }), lower);
}

/** In a control group of its own, which systemd takes for all there is. */
function launchBooting(options: SpareSystemOptions): SpareSystem {
  const { lower = "/", packageFile = "", prepare = "", disk = "", connect = "" } = options;
  const group = `${unifiedControlGroups}/serf-ts-${process.pid}-${++bootedCount}`;
  const unshare = "unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child";
  const script = `mkdir -p ${group} && echo $$ >${group}/cgroup.procs && exec ${unshare} sh -c "$5" sh "$1" "$2" "$3" "$4"`;
  const args = ["-c", script, "sh", lower, packageFile, prepare, disk, `set -e\n${connect}\n${booting}`];
  return SpareSystem.heldBy(new RunningProcess("sh", args, { title: "spare system" }), lower, group);
}

function shell(script: string): string[] {
  return ["sh", "-c", `exec 2>&1\n${script}`];
}
