/** The flags of `serf run` and of the commands that deploy, and the checks for invalid combinations of them. */

import { boolean, durationMs, integer, text, texts } from "../../base/options/options.ts";
import { deployDrainMsDefault, drainTimeoutMsDefault, runWaitMsMax } from "../../rpc/runs.ts";
import type { Invocation } from "../command.ts";
import { formatOption } from "../output.ts";
import { rpcOptions } from "../rpc-options.ts";

export const runOptions = {
  nodes: {
    type: texts(),
    default: [],
    doc: "Run on members whose whole name matches. Repeatable.",
    flag: "node",
    refusesEmpty: true,
    valueName: "regexp",
    suggests: "members",
  },
  tags: {
    type: texts(),
    default: [],
    doc: "Run on members whose tag matches. Repeatable. All must match. key=^$ selects members that lack the tag.",
    flag: "tag",
    refusesEmpty: true,
    valueName: "key=regexp",
  },
  service: {
    type: text(),
    default: "",
    doc: "Run on members that have this service, healthy or not.",
    flag: "service",
    suggests: "services",
    refusesEmpty: true,
    valueName: "name",
  },
  dryRun: {
    type: boolean(),
    default: false,
    doc: "Only list the selected members, and whether each has the handler and accepts the key of -sign.",
    flag: "dry-run",
    refusesEmpty: true,
  },
  batch: {
    type: text(),
    default: "",
    doc: "Run in batches of this size, such as 2 or 25%.",
    flag: "batch",
    refusesEmpty: true,
    valueName: "size",
  },
  pauseMs: { type: durationMs(0, runWaitMsMax), default: 0, doc: "Time between two batches.", flag: "pause" },
  timeoutMs: {
    type: durationMs(0, runWaitMsMax),
    default: 0,
    doc: "Stop each script after this time. With 0, only the timeout of its handler applies.",
    flag: "timeout",
  },
  maxFailures: {
    type: integer(0, 2 ** 31 - 1),
    default: 0,
    doc: "Stop the run when more than this number of members have a result other than ok. Without this flag, -batch or -drain, failures do not stop the run.",
    valueName: "number",
    flag: "max-failures",
    refusesEmpty: true,
  },
  waitHealthy: {
    type: boolean(),
    default: false,
    doc: "After each script, wait until the member's health checks have passed again.",
    flag: "wait-healthy",
    refusesEmpty: true,
  },
  healthTimeoutMs: {
    type: durationMs(1, runWaitMsMax),
    default: 60_000,
    doc: "The longest wait for the instances that -min-available requires. With -wait-healthy, also the longest wait for a member's health checks.",
    flag: "health-timeout",
  },
  minAvailable: {
    type: integer(0, 2 ** 31 - 1),
    default: 1,
    doc: "The number of instances that must stay available in each pool. Applies only with -drain, or with both -batch and -wait-healthy. Default: 1, or 0 for a pool with one member.",
    flag: "min-available",
    valueName: "number",
    refusesEmpty: true,
  },
  drainMs: {
    type: durationMs(0, runWaitMsMax),
    default: 0,
    doc: "Take each member out of its pools, and wait at least this long before its script starts. The script also waits until the load balancers have stopped using the member. The member returns to its pools when its health checks pass. With -drain, the default batch size is 1.",
    flag: "drain",
    refusesEmpty: true,
  },
  drainTimeoutMs: {
    type: durationMs(0, runWaitMsMax),
    default: drainTimeoutMsDefault,
    doc: "How long a drain waits for in-flight requests at most. With -drain, the default is the value of -drain.",
    flag: "drain-timeout",
    refusesEmpty: true,
  },
  waitRestart: {
    type: boolean(),
    default: false,
    doc: "After each script, wait until the member's agent has restarted. The member to which this command is connected goes last.",
    flag: "wait-restart",
    refusesEmpty: true,
  },
  restartTimeoutMs: {
    type: durationMs(1, runWaitMsMax),
    default: 600_000,
    doc: "The longest wait for a member that restarts or stops answering. The default is 10 minutes with -wait-restart, and one minute without it.",
    flag: "restart-timeout",
  },
  sign: {
    type: text(),
    default: "",
    doc: "Sign the run with this SSH key. For a key in ssh-agent, give its public key file.",
    flag: "sign",
    refusesEmpty: true,
    valueName: "file",
    suggests: "files",
  },
  list: {
    type: boolean(),
    default: false,
    doc: "Run nothing, and list the runs that members remember.",
    flag: "list",
    refusesEmpty: true,
  },
  cancel: {
    type: text(),
    default: "",
    doc: "Stop a run and its scripts.",
    flag: "cancel",
    refusesEmpty: true,
    valueName: "id",
  },
  result: {
    type: text(),
    default: "",
    doc: "Run nothing, and print the results of an earlier run.",
    flag: "result",
    refusesEmpty: true,
    valueName: "id",
  },
  format: formatOption("Output format: text, printed live, or json, printed at the end."),
  ...rpcOptions,
} as const;

const { service, waitRestart, list, cancel, result, ...sharedOptions } = runOptions;

export const deployOptions = {
  ...sharedOptions,
  nodes: { ...runOptions.nodes, doc: "Deploy to members whose whole name matches, such as one canary. Repeatable." },
  batch: { ...runOptions.batch, default: "1", doc: "The most members that deploy at the same time, such as 2 or 25%." },
  maxFailures: {
    ...runOptions.maxFailures,
    doc: "Stop when the deploy has failed on more than this number of members.",
  },
  waitHealthy: {
    ...runOptions.waitHealthy,
    default: true,
    doc: "Require that the service has health checks, and passes them.",
  },
  healthTimeoutMs: {
    ...runOptions.healthTimeoutMs,
    doc: "The longest wait for health checks to pass, and for the instances that -min-available requires. A site's health_timeout replaces the default.",
  },
  minAvailable: {
    ...runOptions.minAvailable,
    doc: "The number of instances that stay available. Default: 1, or 0 if only one member has the service.",
  },
  drainMs: {
    ...runOptions.drainMs,
    default: deployDrainMsDefault,
    doc: "The minimum time of each drain, in which an instance is out of its pools before it is stopped. With 0, the deploy does not wait for load balancers, and requests can fail. By default, a start-first deploy waits until all balancers confirm the drain. Any other deploy drains for at least 10s, or not at all if only one member has the service.",
  },
  restartTimeoutMs: {
    ...runOptions.restartTimeoutMs,
    default: 60_000,
    doc: "The longest wait for a member that stops answering.",
  },
  handler: {
    ...service,
    default: "deploy",
    doc: "Name of the handler that installs the version, without the prefix run:. To run other scripts, use serf run.",
    flag: "handler",
  },
  force: { ...list, doc: "Also deploy to members that already run this version and are healthy.", flag: "force" },
} as const;

const { handler, force, ...flagsOfAnyDeploy } = deployOptions;

/** The flags of `serf restart` and `serf rollback`. */
export const planOptions = {
  ...flagsOfAnyDeploy,
  nodes: { ...runOptions.nodes, doc: "Act only on members whose whole name matches. Repeatable." },
  dryRun: { ...runOptions.dryRun, doc: "Only print the plan." },
} as const;

export type SharedInvocation = Invocation<typeof sharedOptions>;
export type RunInvocation = Invocation<typeof runOptions>;

export function findUsageError(invocation: RunInvocation): string | undefined {
  const { options, args } = invocation;
  const ofFormat = findFormatError(options.format);
  if (ofFormat !== undefined) return ofFormat;
  const [mode, second] = (["result", "cancel", "list"] as const).filter((name) => options[name]);
  if (second !== undefined) return `Use either -${mode} or -${second}.`;
  if (mode === "list") return args.length > 0 ? "-list takes no name or payload." : undefined;
  if (mode === "cancel" && options.dryRun) return "-cancel has no dry run.";
  if (mode !== undefined)
    return args.length > 0 ? `-${mode} takes the ID of a run, and no name or payload.` : undefined;
  return findRunUsageError(invocation);
}

function findFormatError(format: string): string | undefined {
  return format === "text" || format === "json" ? undefined : `Invalid format: ${format}. Use text or json.`;
}

export function findDeployUsageError({ options, given }: SharedInvocation): string | undefined {
  if ("minAvailable" in given && !options.waitHealthy && options.drainMs === 0)
    return "-min-available needs -wait-healthy, or a -drain above 0.";
  return findFormatError(options.format);
}

function findRunUsageError({ options, given, args }: RunInvocation): string | undefined {
  if (args.length === 0) return "The name of a handler must be specified.";
  if (args.length > 2) return "Too many arguments. Put a payload with spaces into quotes.";
  const hasBatches = "batch" in given || options.drainMs > 0;
  if ("pauseMs" in given && !hasBatches) return "-pause needs -batch.";
  if ("drainTimeoutMs" in given && options.drainMs === 0) return "-drain-timeout needs -drain.";
  if ("healthTimeoutMs" in given && !options.waitHealthy && options.drainMs === 0)
    return "-health-timeout needs -wait-healthy or -drain.";
  if ("minAvailable" in given && !(hasBatches && (options.waitHealthy || options.drainMs > 0)))
    return "-min-available needs -drain, or -batch and -wait-healthy.";
  return undefined;
}
