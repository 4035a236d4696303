/**
 * The runs of a client. Each has a connection of its own: it is paused for a slow reader, it never reconnects, and an
 * agent without runs closes it.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { onAbort } from "../../async/abort.ts";
import { emptyBytes } from "../../base/bytes.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { rpcErrors } from "../../rpc/commands.ts";
import { connectionClosed, type RpcConnection } from "../connection.ts";
import { askMember, type MemberAnswer } from "./ask-member.ts";
import { emptyResult, forEachTarget, rollOut } from "./rollout.ts";
import { checkRunOptions, checkSelection, expectLabel, runPayload } from "./run-arguments.ts";
import { findTargets } from "./targets.ts";
import type { RunOptions, RunProgress, RunReport, RunResult, RunTargets } from "./types.ts";

/** Half of the agent's limit for a request. */
const partBytes = 512 * 1024;

export type Connect = (signal?: AbortSignal) => Promise<RpcConnection>;

export class Runs {
  private readonly connect: Connect;
  private readonly connections = new Set<RpcConnection>();
  private isClosed = false;

  constructor(connect: Connect) {
    this.connect = connect;
  }

  async run(name: string, payload: Uint8Array | string | undefined, options: RunOptions): Promise<RunReport> {
    expectLabel("name", name);
    checkRunOptions(options);
    checkSelection(options);
    const bytes = runPayload(payload);
    return this.withConnection(options.signal, async (connection) => {
      for (let at = 0; at < bytes.length; at += partBytes)
        await connection.call("run-payload", { Append: true, Payload: bytes.subarray(at, at + partBytes) });
      return perform(connection, name, options);
    });
  }

  async result(id: string, targets: RunTargets): Promise<RunReport> {
    expectLabel("id", id);
    checkRunOptions(targets);
    return this.withConnection(undefined, (connection) => recall(connection, id, targets));
  }

  close(): void {
    this.isClosed = true;
    for (const connection of this.connections) connection.close();
  }

  private async withConnection<T>(signal: AbortSignal | undefined, use: (connection: RpcConnection) => Promise<T>) {
    const connection = await this.connect(signal);
    const stopListening = onAbort(signal, () => connection.close());
    this.connections.add(connection);
    try {
      if (this.isClosed || signal?.aborted) throw connectionClosed();
      await connection.call("run-payload", { Append: false, Payload: emptyBytes });
      return await use(connection);
    } catch (error) {
      signal?.throwIfAborted();
      if (messageOf(error) !== rpcErrors.unsupportedCommand) throw error;
      const why = "the local agent does not support runs: it is HashiCorp Serf or serf-ts before 0.3.0";
      throw new SerfError("NOT_SUPPORTED", `${why}. Upgrade it, or connect to another agent`);
    } finally {
      stopListening();
      this.connections.delete(connection);
      connection.close();
    }
  }
}

async function perform(connection: RpcConnection, name: string, options: RunOptions): Promise<RunReport> {
  const { dryRun, stopSignal, pauseMs = 0, timeoutMs = 0, waitHealthy, healthTimeoutMs = 60_000 } = options;
  const { nodes, failed, problem: noTarget } = await findTargets(connection, options);
  // Not a secret, and loading node:crypto would slow the start of every command.
  const id = Math.floor(Math.random() * 2 ** 48)
    .toString(16)
    .padStart(12, "0");
  const request = {
    HealthTimeoutMs: waitHealthy ? Math.ceil(healthTimeoutMs) : 0,
    ID: id,
    Name: name,
    Targets: nodes.length,
    TimeoutMs: Math.ceil(timeoutMs),
    User: options.user ?? (await userName()),
  };
  const stop = new AbortController();
  const interrupt = (): void => stop.abort("interrupted");
  const stopListening = onAbort(stopSignal, interrupt);
  if (stopSignal?.aborted) interrupt();
  connection.watch(({ error }) => (error ? stop.abort("the connection to the local agent was lost") : interrupt()));
  let problem = noTarget;
  const report = paceByListener(connection, options, (error) => {
    problem ||= `onProgress failed: ${messageOf(error)}`;
    connection.close();
  });
  const byNode = new Map<string, RunResult>();
  const settle = (result: RunResult): void => {
    byNode.set(result.node, result);
    report({ kind: "result", result });
  };
  report({ kind: "targets", id, nodes });
  // These miss the run, but do not count against `maxFailures`: one dead machine would block every deploy for a day.
  for (const node of failed)
    settle(emptyResult(node, "unreachable", 'marked as failed. If it is gone, use "serf force-leave"'));
  const alive = nodes.filter((node) => !failed.has(node));
  await rollOut(alive, options, {
    ask: async (Node, Action) => (await askMember(connection, { ...request, Action, Node }, report)).result,
    pause: () => sleep(pauseMs, undefined, { signal: stop.signal }).catch(() => undefined),
    whyStop: () => stop.signal.reason,
    settle,
  });
  stopListening();
  const results = nodes.map((node) => byNode.get(node)!);
  const isGood = ({ status }: RunResult) => (dryRun ? status === "skipped" && !stop.signal.aborted : status === "ok");
  return { id, ok: problem === "" && results.every(isGood), problem, results };
}

/** Returns a function that calls `onProgress`, and pauses the connection until its promises have settled. */
function paceByListener(connection: RpcConnection, { onProgress }: RunOptions, fail: (error: unknown) => void) {
  let pending = 0;
  const wait = async (progress: RunProgress): Promise<void> => {
    if (pending++ === 0) connection.pause();
    try {
      await onProgress?.(progress);
    } catch (error) {
      fail(error);
    }
    if (--pending === 0) connection.resume();
  };
  return (progress: RunProgress): void => void wait(progress);
}

/** Only the caller knew the list of targets. Each target knows their number, which shows whether one is missing. */
async function recall(connection: RpcConnection, id: string, selection: RunTargets): Promise<RunReport> {
  const { nodes, problem: noTarget } = await findTargets(connection, selection);
  const request = {
    Action: "result",
    HealthTimeoutMs: 0,
    ID: id,
    Name: "",
    Targets: nodes.length,
    TimeoutMs: 0,
    User: "",
  } as const;
  const byNode = new Map<string, MemberAnswer>();
  await forEachTarget(nodes, async (Node) => void byNode.set(Node, await askMember(connection, { ...request, Node })));
  const answers = nodes.map((node) => byNode.get(node)!);
  const known = answers.filter(({ targets }) => targets > 0);
  const count = known[0]?.targets;
  if (count === undefined)
    return {
      id,
      ok: false,
      problem: noTarget || `No member that answered remembers the run ${id}.`,
      results: answers.map(withoutVerdict),
    };
  const problem = known.length < count ? `The run had ${count} targets. Only ${known.length} reported it.` : "";
  const results = (problem === "" ? known : answers).map(withoutVerdict);
  return { id, ok: problem === "" && results.every(({ status }) => status === "ok"), problem, results };
}

/** A member that cannot be asked now may still have run the script. */
function withoutVerdict({ result, targets }: MemberAnswer): RunResult {
  return targets > 0 ? result : { ...result, status: "unknown" };
}

async function userName(): Promise<string> {
  try {
    return process.env["SUDO_USER"] || (await import("node:os")).userInfo().username;
  } catch {
    // In a container, the user may have no name.
    return "";
  }
}
