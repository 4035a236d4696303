/** Two bare servers and the reader's computer, each with Debian 13, on a network without a route out. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Sandbox } from "../support/sandbox.ts";
import { MachineRoom } from "../support/system/machine-room.ts";
import { quote } from "../support/system/prompt.ts";
import type { SpareSystem } from "../support/system/spare-system.ts";

const debian = join(import.meta.dirname, "../../out/cache/first-server/debian");
/** The private address of web-1. It differs from the guide's 10.0.0.1, which is the gateway in most clouds. */
export const firstAddress = "10.0.0.5";
const firstAddresses: Readonly<Record<string, readonly string[]>> = {
  computer: ["192.0.2.9/24"],
  "web-1": ["192.0.2.1/24", `${firstAddress}/24`],
  "web-2": ["192.0.2.2/24", "10.0.0.2/24"],
};
const hosts = `192.0.2.1 shop.example www.shop.example blog.example wiki.example news.example staging.shop.example ann.blog.example
192.0.2.1 www.blog.example www.wiki.example kiosk.example stall.example ledger.example till.example unknown.example
192.0.2.2 web-2.example
192.0.2.9 registry.example acme.example`;

export class Machines {
  readonly systems = new Map<string, SpareSystem>();
  private readonly addresses = { ...firstAddresses };
  private readonly disks = new Map<string, string>();
  private readonly room: MachineRoom;
  private readonly sandbox: Sandbox;

  private constructor(room: MachineRoom, sandbox: Sandbox) {
    this.room = room;
    this.sandbox = sandbox;
  }

  /** The computer has the package as /package.deb, and can log in to both servers. */
  static async open(sandbox: Sandbox, packageFile: string): Promise<Machines> {
    const machines = new Machines(await MachineRoom.open(sandbox, packageFile), sandbox);
    for (const name of Object.keys(firstAddresses)) machines.disks.set(name, await sandbox.folder());
    await Promise.all([machines.boot("computer", { packageFile }), machines.boot("web-1"), machines.boot("web-2")]);
    await machines.run("computer", readFileSync(join(import.meta.dirname, "outside.sh"), "utf8"));
    for (const name of ["web-1", "web-2"]) await machines.deliver(name);
    return machines;
  }

  /** `isLate` leaves out the private address, which `addPrivateAddress` adds. */
  async boot(name: string, { packageFile = "", isLate = false, hostName = name } = {}): Promise<void> {
    const prepare = `echo ${hostName} >etc/hostname; echo "127.0.0.1 localhost ${hostName}\n${hosts}" >etc/hosts`;
    const options = { lower: debian, disk: this.disks.get(name)!, packageFile, prepare };
    this.systems.set(name, await this.room.start(hostName, this.addresses[name]!.slice(0, isLate ? 1 : 2), options));
  }

  async addPrivateAddress(name: string): Promise<void> {
    await this.run(name, `ip address add ${this.addresses[name]![1]} dev eth0`);
  }

  async cutPower(name: string): Promise<void> {
    await this.systems.get(name)!.close();
  }

  /** Puts a bare server in the place of this one. It has the same private address, unless another is given. */
  async replace(name: string, privateAddress?: string): Promise<void> {
    if (privateAddress !== undefined) this.addresses[name] = [this.addresses[name]![0]!, `${privateAddress}/24`];
    await this.cutPower(name);
    this.disks.set(name, await this.sandbox.folder());
    await this.boot(name);
    await this.deliver(name);
  }

  /** Does what the provider of a server does. Node trusts Let's Encrypt, so the server must trust Pebble. */
  private async deliver(name: string): Promise<void> {
    const key = await this.run("computer", "cat .ssh/id_ed25519.pub");
    const authority = await this.run("computer", "curl -fsS https://acme.example:15000/roots/0");
    await this.run(
      name,
      `echo ${quote(key)} >.ssh/authorized_keys
      echo ${quote(authority)} >/usr/local/share/ca-certificates/pebble.crt; update-ca-certificates`,
    );
  }

  /** The first half of a reboot. `boot` is the second. */
  async shutDown(name: string): Promise<void> {
    const system = this.systems.get(name)!;
    system.run("systemctl reboot");
    await system.halted();
  }

  /** In a root shell that stops at the first failure. */
  async run(name: string, script: string): Promise<string> {
    const shell = this.systems.get(name)!.launch(`cd /root && bash -ec ${quote(script)}`);
    if ((await shell.exited) === 0) return shell.stdout.trim();
    throw new Error(`${name}: ${script}\n${shell.stdout.slice(-4_000)}`);
  }
}
