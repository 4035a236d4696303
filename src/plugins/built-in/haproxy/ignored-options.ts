import { findIgnoredInPools } from "../../balancer/ignored-in-pools.ts";
import { findIgnored } from "../../text/ignored-options.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";
import { type HaproxyOptions, type HaproxyPool, haproxyOptions, poolFields } from "./options.ts";

/**
 * The options that have no effect with `base_config`, because the built-in template then omits its `global` and
 * `defaults` sections. They are ignored on purpose: a forgotten `timeout_server=2s` would otherwise override the
 * operator's own file, and make slow requests fail.
 */
const replacedByBase = [
  "timeoutServerMs",
  "timeoutClientMs",
  "timeoutConnectMs",
  "connectionsMax",
  "hardStopMs",
  "user",
  "group",
  "stats",
  "statsPath",
  "statsAuth",
] as const;

/** Finds the options that have no effect. An operator's template can use any option, so it has none. */
export function findIgnoredOfHaproxy(options: HaproxyOptions): OptionFlaw[] {
  const { baseConfig, masterSocket, run, socket, stats, template } = options;
  if (template !== "") return [];
  const hasBase = baseConfig.length > 0;
  const hasSocket = run === "child" || socket !== "" || masterSocket !== "";
  // A `check` in the settings of the servers, or in a `default-server` line of `base_config`, turns the checks on too.
  const mayCheck = ({ check, serverOptions }: HaproxyPool) => check || hasBase || /\bcheck\b/.test(serverOptions);
  return [
    ...findIgnored(haproxyOptions, options, [
      { applies: hasBase, names: replacedByBase, when: `with base_config. Edit ${baseConfig.join(" or ")} instead` },
      { applies: !hasBase && stats === "", names: ["statsPath", "statsAuth"], when: "without stats" },
      { applies: !hasSocket, names: ["drainMs"], when: "without socket or master_socket" },
    ]),
    ...findIgnoredInPools(poolFields, options, (pool) => [
      { applies: !pool.check, names: ["checkIntervalMs"], when: "with check=false" },
      { applies: !mayCheck(pool), names: ["checkPath"], when: "with check=false" },
    ]),
  ];
}
