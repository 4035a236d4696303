/** Machines of the same subnet that are switched off do not answer ARP, so the kernel holds the packets for them. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { whyNoNetworks } from "../../support/network/netns.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

/** The node sends 3 MB to addresses without a machine. Its ping then gets half of the time for which ARP waits. */
const program = `
  import { createSerf } from "./dist/index.js";
  const node = await createSerf({ nodeName: "sender", bind: "10.77.0.1:7946" });
  const { paths } = node.serf.memberlist;
  for (let count = 0; count < 2000; count++)
    paths.testUdp({ name: "", address: "10.77.0." + (100 + count % 20), port: 7946 }, { pings: 1, packetBytes: 1400 }, () => {});
  const live = { name: "live", address: "10.77.0.2", port: 7946 };
  console.log(await new Promise((done) => paths.testUdp(live, { pings: 1, waitMs: 1500 }, done)));
  await node.shutdown();
`;

test.skipIf((await whyNoNetworks()) !== undefined)(
  "packets for machines that are off delay none for a live one",
  async () => {
    const [sender, live] = await (await sandbox.network()).addHosts(2);
    await sandbox.startAgent({ kind: "ours", name: "live", host: live! });
    await promisify(execFile)(process.execPath, ["scripts/prepare.mjs"]);
    const [command, ...words] = [...sender!.exec, process.execPath, "--input-type=module", "-e", program];
    expect((await promisify(execFile)(command!, words)).stdout).toBe("true\n");
  },
);
