/** Checks the arguments of a run. All functions throw INVALID_OPTION. */

import {
  expectFunction,
  expectList,
  expectNumber,
  expectOptions,
  expectText,
  payloadBytes,
} from "../../api-helpers/arguments.ts";
import { isServiceName, isVersion } from "../../base/cluster/services.ts";
import { SerfError } from "../../base/errors.ts";
import { orList } from "../../base/text/or-list.ts";
import { runPayloadBytesMax, runPayloadTooLarge, runWaitMsMax } from "../../rpc/runs.ts";
import type { DeployOptions, RunOptions, RunTargets } from "./types.ts";

type OptionChecks = { readonly [K in keyof RunOptions]-?: (name: string, value: NonNullable<RunOptions[K]>) => void };

const checkTime = (name: string, value: number) => expectNumber(name, value, 0, runWaitMsMax);
const checkFlag = (name: string, value: boolean) => expect(typeof value === "boolean", `${name} must be true or false`);
const signal = (name: string, value: AbortSignal) =>
  expect(typeof value?.aborted === "boolean", `${name} must be an AbortSignal`);

const optionChecks: OptionChecks = {
  nodes: (name, nodes) => {
    expectList(name, nodes);
    expect(!nodes.includes(""), "the name of a node is empty");
  },
  tags: (name, tags) => {
    expect(
      Object.prototype.toString.call(tags) === "[object Object]",
      `${name} must be an object, such as { role: "web" }`,
    );
    for (const [tag, value] of Object.entries(tags)) expect(value !== undefined, describeEmptyTag(tag));
    expectList(name, Object.values(tags).flat());
  },
  service: (name, service) => {
    expectText(name, service);
    expect(
      isServiceName(service),
      `${JSON.stringify(service)} is not the name of a service. "serf services" lists them`,
    );
  },
  batch: (name, batch) => {
    const isShare = /^\d+(\.\d+)?%$/.test(String(batch));
    const size = Number.parseFloat(String(batch));
    const isValid = size > 0 && (isShare ? size <= 100 : Number.isInteger(batch));
    expect(isValid, `${name} must be a number from 1 or a share such as 25%, is ${JSON.stringify(batch)}`);
  },
  pauseMs: checkTime,
  timeoutMs: checkTime,
  maxFailures: (name, value) => expectNumber(name, value, 0),
  waitHealthy: checkFlag,
  healthTimeoutMs: (name, value) => expectNumber(name, value, 1, runWaitMsMax),
  minAvailable: (name, value) => expectNumber(name, value, 0),
  drainMs: checkTime,
  drainTimeoutMs: checkTime,
  waitRestart: checkFlag,
  restartTimeoutMs: (name, value) => expectNumber(name, value, 1, runWaitMsMax),
  sign: (name, path) => {
    expectText(name, path);
    expect(path !== "", `${name} must be the path of an SSH key`);
  },
  dryRun: checkFlag,
  user: expectLabel,
  stopSignal: signal,
  signal,
  onProgress: expectFunction,
  onNotice: expectFunction,
};

/**
 * Checks the options, and refuses unknown ones: with a mistyped filter or batch, the script would run everywhere at
 * once.
 */
export function checkRunOptions(options: RunOptions): void {
  expectOptions("a run", options);
  for (const [name, value] of Object.entries(options)) {
    expect(Object.hasOwn(optionChecks, name), `unknown option "${name}". Use ${orList(Object.keys(optionChecks))}`);
    if (value !== undefined) optionChecks[name as keyof OptionChecks](name, value as never);
  }
}

/** Checks the arguments of a deploy, and turns them into the handler, the options and the `Deploy` field of a run. */
export function parseDeployArguments(
  service: string,
  version: string,
  { handler = "deploy", force = false, purpose, isCatchUp, isWhole = false, ...rest }: DeployOptions,
) {
  expectText("service", service);
  expectText("version", version);
  const rule = 'Use up to 128 letters, digits and "._+~:@-", and begin with a letter or digit';
  expect(isVersion(version), `${JSON.stringify(version)} is not a version. ${rule}`);
  checkFlag("force", force);
  for (const name of ["service", "waitRestart"]) expect(!Object.hasOwn(rest, name), `a deploy has no option "${name}"`);
  const options = {
    ...rest,
    service: service.toLowerCase(),
    batch: rest.batch ?? 1,
    waitHealthy: rest.waitHealthy ?? true,
  };
  const deploy = {
    Force: force,
    Service: options.service,
    Version: version,
    ...(purpose === "restart" && { Force: true, Restart: true }),
    ...(purpose === "rollback" && { Rollback: true }),
    ...(isCatchUp && { CatchUp: true }),
  };
  return { handler, options, deploy, isWhole };
}

/**
 * Gives a run with a drain the batch size 1, because a drain of all targets at once would be an outage. Refuses
 * `minAvailable` in a run that does not check health.
 */
export function withDefaultBatch(options: RunOptions): RunOptions {
  const { drainMs, batch = drainMs ? 1 : undefined, minAvailable, waitHealthy } = options;
  const isGuarded = batch !== undefined && Boolean(waitHealthy || drainMs);
  expect(minAvailable === undefined || isGuarded, "minAvailable needs drainMs, or batch and waitHealthy");
  return { ...options, batch };
}

/** Refuses an empty selection. It usually comes from an unset variable, and must not select all members. */
export function checkSelection(targets: RunTargets): void {
  const { nodes, service, tags } = targets;
  const leaveOut = "To run on all members, leave the selection out";
  expect(service !== undefined || !Object.hasOwn(targets, "service"), `the service is undefined. ${leaveOut}`);
  expect(nodes?.length !== 0, `the list of nodes is empty. ${leaveOut}`);
  const conditions = Object.entries(tags ?? {});
  expect(
    tags === undefined || conditions.length > 0 || (nodes ?? service) !== undefined,
    `the tags are empty. ${leaveOut}`,
  );
  for (const [tag, given] of conditions) {
    const expressions = [given].flat();
    expect(expressions.length > 0 && !expressions.some(hasEmptyChoice), describeEmptyTag(tag));
  }
}

/**
 * Whether a regular expression is empty or has an empty alternative. A shell turns "$A|$B" into "web|" if B is unset,
 * and that would also select the members that lack the tag.
 */
function hasEmptyChoice(expression: string): boolean {
  const bare = expression.replace(/\\./gs, "x").replace(/^\(([^()]*)\)$/s, "$1");
  return bare
    .replace(/\([^()]*\)|\[[^\]]*\]/g, "x")
    .split("|")
    .includes("");
}

function describeEmptyTag(tag: string): string {
  return `the value of the tag ${tag}, or a choice in it, is empty. To select members that lack this tag, write '${tag}=^$'`;
}

export function expectLabel(name: string, value: string): void {
  expectText(name, value);
  expect(value.length > 0 && value.length <= 256, `${name} must have 1 to 256 characters`);
}

/** Returns the payload as bytes. Text gets a final line feed, which the shell's `read` needs. Bytes stay unchanged. */
export function encodeRunPayload(payload: Uint8Array | string | undefined): Uint8Array {
  const isOpenLine = typeof payload === "string" && payload !== "" && !payload.endsWith("\n");
  const bytes = payloadBytes(isOpenLine ? `${payload}\n` : payload);
  expect(bytes.length <= runPayloadBytesMax, runPayloadTooLarge);
  // Returns a copy, because the program could change its buffer while the bytes are being sent.
  return new Uint8Array(bytes);
}

function expect(condition: boolean, problem: string): void {
  if (!condition) throw new SerfError("INVALID_OPTION", problem);
}
