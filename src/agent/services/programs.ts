/** Connects the registry of attached programs to the agent's addresses and its data directory. */

import type { Host } from "../../base/host.ts";
import { isOwnAddress } from "../../host/network/machine-addresses.ts";
import type { Serf } from "../../serf/serf.ts";
import type { OwnInstances } from "../../services/own/own-instances.ts";
import { AttachedPrograms } from "../../services/programs/attached-programs.ts";
import { readPrograms, savePrograms } from "../data-dir/programs-file.ts";

/** Restores the saved instances of attached programs. Call it before the tags are first announced. */
export function restorePrograms(dataDir: string, instances: OwnInstances, host: Host, serf: () => Serf | undefined) {
  const { clock, logger, timers, transport } = host;
  const programs = new AttachedPrograms(readPrograms(dataDir), {
    clock,
    logger,
    timers,
    instances,
    isOwnAddress: (address) => address === serf()?.localMember.address || isOwnAddress(address),
    listensOn: () => transport.bound.address,
    save: (saved) => {
      const problem = savePrograms(dataDir, saved);
      if (problem !== undefined) logger.log("WARN", `agent: Failed to save the instances of programs: ${problem}`);
    },
  });
  instances.urls.askProgram = (one) => programs.requestUrl(one);
  return programs;
}
