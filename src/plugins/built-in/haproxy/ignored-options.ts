import { describeIgnoredInPools } from "../../balancer/ignored-in-pools.ts";
import { describeIgnored } from "../../text/ignored-options.ts";
import { type HaproxyOptions, type HaproxyPool, haproxyOptions, poolFields } from "./options.ts";

/**
 * With `base_config`, the built-in template leaves out the sections that have these options. They must not override
 * that file: a forgotten `timeout_server=2s` would then make requests fail that work today.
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

/** Describes the options that have no effect. An operator's template can use any option, so it gets no such remarks. */
export function describeIgnoredOfHaproxy(options: HaproxyOptions): string[] {
  const { baseConfig, masterSocket, run, socket, stats, template } = options;
  if (template !== "") return [];
  const hasBase = baseConfig.length > 0;
  const hasSocket = run === "child" || socket !== "" || masterSocket !== "";
  // A `check` in the settings of the servers, or in a `default-server` line of `base_config`, turns the checks on too.
  const mayCheck = ({ check, serverOptions }: HaproxyPool) => check || hasBase || /\bcheck\b/.test(serverOptions);
  return [
    ...describeIgnored(haproxyOptions, options, [
      { applies: hasBase, names: replacedByBase, when: `with base_config. Edit ${baseConfig.join(" or ")} instead` },
      { applies: !hasBase && stats === "", names: ["statsPath", "statsAuth"], when: "without stats" },
      { applies: !hasSocket, names: ["drainMs"], when: "without socket or master_socket" },
    ]),
    ...describeIgnoredInPools(poolFields, options, (pool) => [
      { applies: !pool.check, names: ["checkIntervalMs"], when: "with check=false" },
      { applies: !mayCheck(pool), names: ["checkPath"], when: "with check=false" },
    ]),
  ];
}
