/**
 * The kinds of problem that keep a consumer, such as a balancer's plugin, from reporting its routes.
 * - "plugin-off": the plugin starts or stops.
 * - "no-socket": the plugin cannot use HAProxy's sockets.
 * - "dns": the consumer is the plugin `dns`, whose clients keep its answers.
 */
const problemCodes = ["plugin-off", "plugin-disabled", "plugin-failed", "no-socket", "dns", "other"] as const;

export type ProblemCode = (typeof problemCodes)[number];

/** Returns "other" for an unknown value, such as a code of a later version. */
export function readProblemCode(value: unknown): ProblemCode {
  return problemCodes.find((code) => code === value) ?? "other";
}
