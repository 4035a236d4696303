/** A slow link and machines that are switched off both fill the node's socket. Only the link may hold back a burst. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

/** Prints the number of full packets until congestion, at most 500: with absent machines, then on a slow link too. */
const program = `
  import { execSync } from "node:child_process";
  import { createSerf } from "./dist/index.js";
  async function count(port, addresses) {
    const node = await createSerf({ nodeName: "sender", bind: "10.77.0.1:" + port });
    const { paths } = node.serf.memberlist;
    const { transport } = paths.deps;
    await new Promise((done) => paths.testUdp({ name: "live", address: "10.77.0.2", port: 7946 }, { pings: 3 }, done));
    let sent = 0;
    for (; sent < 500 && !transport.isCongested; sent++)
      for (const address of addresses) transport.sendPacket({ address, port: 9 }, new Uint8Array(1400));
    while (transport.isCongested) await new Promise((done) => setTimeout(done, 10));
    await node.shutdown();
    return sent;
  }
  const off = await count(7001, ["10.77.0.100", "10.77.0.2"]);
  execSync("/sbin/tc qdisc add dev eth0 root tbf rate 1mbit burst 2k limit 1500k");
  const slow = await count(7002, ["10.77.0.2"]);
  console.log(JSON.stringify({ off, slow, both: await count(7003, ["10.77.0.101", "10.77.0.2"]) }));
`;

test.skipIf((await whyNoNetworks()) !== undefined)(
  "a slow link counts as congested after a few packets, and a machine that is off does not",
  async () => {
    const [sender, live] = await (await sandbox.network()).addHosts(2);
    await sandbox.startAgent({ kind: "ours", name: "live", host: live! });
    await promisify(execFile)(process.execPath, ["scripts/prepare.mjs"]);
    const [command, ...words] = [...sender!.exec, process.execPath, "--input-type=module", "-e", program];
    const { off, slow, both } = JSON.parse((await promisify(execFile)(command!, words)).stdout);
    expect(off).toBe(500);
    expect(Math.max(slow, both)).toBeLessThan(90);
  },
);
