/** Copies of this system that systemd runs, on one network without a route out. */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import type { Sandbox } from "../sandbox.ts";
import { waitFor } from "../wait-for.ts";
import { RunningProcess } from "./processes.ts";
import { SpareSystem, type SpareSystemOptions, unifiedControlGroups, whyNoSpareSystem } from "./spare-system.ts";

/** The copies start none of this system's services. Without lists of packages, apt keeps the installed versions. */
const hidden = [
  "etc/systemd/system",
  "etc/{serf,fstab,init.d,rc.local,rc{2,3,4,5}.d,sudoers.d}",
  "etc/{hosts,hostname,resolv.conf,machine-id}",
  "root/{.ssh,.profile,.bash_profile,.bashrc,*.deb}",
  "var/lib/{serf,prometheus,apt/lists,man-db/auto-update}",
  "var/log/journal",
];
const emptied = "etc/{systemd/system,sudoers.d,init.d} var/lib/{prometheus,apt/lists/partial}";

export function whyNoMachineRoom(): string | undefined {
  if (!existsSync("/lib/systemd/systemd")) return "systemd is not installed";
  const group = `${unifiedControlGroups}/serf-ts-probe-${process.pid}`;
  const { status } = spawnSync("sh", ["-c", `mkdir ${group} && rmdir ${group}`]);
  return whyNoSpareSystem() ?? (status === 0 ? undefined : "systemd needs a control group of its own");
}

export class MachineRoom {
  private readonly sandbox: Sandbox;
  private readonly bridge: RunningProcess;
  private readonly packageFile: string;
  private ports = 0;

  private constructor(sandbox: Sandbox, bridge: RunningProcess, packageFile: string) {
    this.sandbox = sandbox;
    this.bridge = bridge;
    this.packageFile = packageFile;
  }

  /** Each machine has the package as /package.deb. */
  static async open(sandbox: Sandbox, packageFile: string): Promise<MachineRoom> {
    const script = "ip link add room up type bridge && echo ready && exec sleep infinity";
    const bridge = new RunningProcess("unshare", ["--net", "sh", "-c", script], { title: "the bridge" });
    sandbox.onClose(() => bridge.kill());
    await waitFor(() => bridge.stdout !== "", { what: "the bridge", witnesses: [bridge] });
    return new MachineRoom(sandbox, bridge, packageFile);
  }

  /** `address` has its prefix length. */
  async boot(name: string, address: string): Promise<SpareSystem> {
    const prepare = `bash -ec 'rm -rf ${hidden.join(" ")}; mkdir -p ${emptied}'
      tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
      echo ${name} >etc/hostname
      echo "127.0.0.1 localhost ${name}" >etc/hosts
      : >etc/resolv.conf
      : >etc/tmpfiles.d/tmp.conf # emptying /tmp can take minutes
      rm -f usr/sbin/policy-rc.d`;
    return this.start(name, [address], { packageFile: this.packageFile, prepare });
  }

  /** Boots any system. It has its name and addresses before its services start. */
  async start(name: string, addresses: readonly string[], options: SpareSystemOptions): Promise<SpareSystem> {
    const port = `port${++this.ports}`;
    const room = `/proc/${this.bridge.pid}/ns/net`;
    const connect = `hostname ${name}
      nsenter --net=${room} ip link add ${port} up master room type veth peer name eth0 netns $$
      for address in ${addresses.join(" ")}; do ip address add $address dev eth0; done
      echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify
      ip link set eth0 up`;
    const system = await SpareSystem.start({ ...options, boots: true, connect });
    this.sandbox.onClose(() => system.close());
    return system;
  }
}
