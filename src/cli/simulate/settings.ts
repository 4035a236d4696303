import { timingOptions } from "../../agent/options/timing.ts";
import { SerfError } from "../../base/errors.ts";
import { addText, findOption, type Option } from "../../base/options/options.ts";
import { suggestWord } from "../../base/text/nearest-word.ts";
import { type MemberlistOptions, memberlistOptions } from "../../memberlist/options.ts";
import type { ForecastOptions } from "../../simulator/forecast.ts";
import type { SimulateOptions } from "./options.ts";

/** Converts the flags of `serf simulate` to the simulator's options. Throws INVALID_OPTION for a wrong setting. */
export function toForecastOptions(options: SimulateOptions): ForecastOptions {
  const { nodes, seed, profile, loss, latencyMs, jitterMs, kill, powerLoss, event, quietMs, join } = options;
  return {
    nodes,
    seed,
    profile,
    loss,
    kill,
    powerLoss,
    event,
    quietMs,
    memberlist: readSettings(options.set),
    latency: jitterMs === 0 ? latencyMs : { kind: "normal", meanMs: latencyMs, deviationMs: jitterMs },
    // With -event or -kill, start with a formed cluster unless -join is given. Simulating the joins takes most of the
    // time, and does not change the other results.
    formed: !join && (event || kill > 0),
  };
}

function readSettings(set: Readonly<Record<string, string>>): Partial<MemberlistOptions> {
  const settings: Record<string, unknown> = {};
  for (const [given, value] of Object.entries(set)) {
    const name = findOption(timingOptions, "key", given) ?? given;
    if (!settingNames.includes(name)) throw new SerfError("INVALID_OPTION", unknownSetting(name));
    const isDuration = /^\d+$/.test(value) && name.endsWith("Ms");
    const wrong = addText(memberlistOptions, settings, name, isDuration ? `${value}ms` : value);
    if (wrong !== undefined)
      throw new SerfError("INVALID_OPTION", `Invalid value for setting ${given}: ${wrong.problem}`);
  }
  return settings as Partial<MemberlistOptions>;
}

/** The settings that can be given as text. */
const settingNames = Object.entries<Option<unknown>>(memberlistOptions).flatMap(([name, { type }]) =>
  name === "nodeName" || type.readText === undefined ? [] : [name],
);

function unknownSetting(name: string): string {
  const advice = suggestWord(name, settingNames, `Use one of these: ${settingNames.join(", ")}`);
  return `Unknown setting "${name}". ${advice}`;
}
