import { findIgnoredInPools } from "../../balancer/ignored-in-pools.ts";
import { findIgnored, type IgnoreRule } from "../../text/ignored-options.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";
import { completeDirective, outerDirectivesIn } from "./config-text.ts";
import { buildTemplatePools, type NginxOptions, type NginxPool, nginxOptions, poolFields } from "./options.ts";

/** Finds the options that have no effect. An operator's template can use any option, so it has none. */
export function findIgnoredOfNginx(options: NginxOptions): OptionFlaw[] {
  if (options.template !== "") return [];
  // The time limits stand in the locations of a pool, and a pool without `bind` is only an upstream.
  const bound = buildTemplatePools(options, "").filter(({ bind }) => bind.length > 0);
  const replacedBy = (directive: string) => ({
    applies: bound.length > 0 && bound.every((pool) => hasDirective(pool, directive)),
    when: `with ${directive} in directives`,
  });
  const inheritsDirectives = options.pools.some(({ bind, directives }) => bind.length > 0 && directives.length === 0);
  return [
    ...findIgnored(nginxOptions, options, [
      { applies: options.run === "service", names: ["user"], when: "with run=service" },
      { applies: options.run === "child", names: ["reload"], when: "with run=child" },
      { applies: bound.length === 0, names: ["timeoutConnectMs", "timeoutServerMs"], when: "without bind" },
      { names: ["timeoutConnectMs"], ...replacedBy("proxy_connect_timeout") },
      { names: ["timeoutServerMs"], ...replacedBy("proxy_read_timeout") },
    ]),
    ...findIgnoredInPools(poolFields, options, findPoolRules, inheritsDirectives ? ["directives"] : []),
  ];
}

function findPoolRules({ bind, failuresMax, serverOptions }: NginxPool): IgnoreRule<typeof poolFields>[] {
  const ignoresFailures = failuresMax === 0 && !serverOptions.includes("max_fails=");
  return [
    { applies: bind.length === 0, names: ["directives", "forwarded", "trustedProxies"], when: "without bind" },
    { applies: ignoresFailures, names: ["failPauseMs"], when: "with failures_max=0" },
  ];
}

function hasDirective({ directives }: Pick<NginxPool, "directives">, name: string): boolean {
  return outerDirectivesIn(directives.map(completeDirective).join("\n")).some(({ words }) => words[0] === name);
}
