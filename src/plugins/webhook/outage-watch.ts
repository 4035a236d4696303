/** Checks the cluster's services for outages regularly. Saves the posted outages, so a restart repeats no post. */

import { listServices } from "../../services/instances.ts";
import { readPluginState, savePluginState } from "../files/plugin-state.ts";
import type { PluginContext, PluginEnding } from "../plugin.ts";
import { memorySchema, type OutageNotice, Outages } from "./outages.ts";

const stateFile = "outages.json";
const intervalMs = 2_000;
/** How long after the plugin's start no new outage is posted. After a boot, joining and starting services take time. */
const startMs = 60_000;

export interface OutageWatch {
  down(): readonly string[];
  /** Resolves when nothing is being saved. */
  stop(ending: PluginEnding): Promise<void>;
}

/** Starts checking for outages. Calls `changed` whenever there is something to post, or `down` has changed. */
export async function watchOutages(
  context: PluginContext,
  changed: (notices: readonly OutageNotice[]) => void,
): Promise<OutageWatch> {
  const { members, pools, scheduler } = context;
  await pools!.readInstances();
  const outages = new Outages(await readPluginState(context, stateFile, memorySchema));
  let isStarting = true;
  let saved = "";
  let saving = Promise.resolve();
  scheduler.after(startMs, () => {
    isStarting = false;
  });
  scheduler.every(intervalMs, async () => {
    // As in pools, a member whose agent restarts keeps its instances.
    const instances = listServices(members.list().map((member) => member.inPools ?? member));
    const notices = outages.review({ instances, nowMs: Date.now(), isStarting });
    const memory = JSON.stringify(outages.memory);
    if (memory === saved) return;
    saved = memory;
    changed(notices);
    saving = savePluginState(context, stateFile, outages.memory);
    await saving;
  });
  return {
    down: () => outages.down,
    stop: async (ending) => {
      await saving;
      if (ending === "removed") await savePluginState(context, stateFile, undefined);
    },
  };
}
