/** The target's end of runs: decides which can start, logs them, and remembers their results. */

import { emptyBytes } from "../../base/bytes.ts";
import { formatDuration } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import type { LogLevel } from "../../base/host.ts";
import { nearestWord } from "../../base/nearest-word.ts";
import { escapeUnprintable } from "../../base/unprintable.ts";
import type { Channel, ChannelHandler, ChannelService } from "../../memberlist/calls/channel.ts";
import { commands } from "../../rpc/commands.ts";
import { encodeFrame } from "../../rpc/framing.ts";
import { type RunRecord, type RunRequest, resultRecord, runPayloadBytesMax, runRecord } from "../../rpc/runs.ts";
import { type EventScript, hasCommand } from "../scripts/event-handler.ts";
import { LocalRun, type LocalRunDeps } from "./local-run.ts";
import { decodeRunMessage } from "./run-messages.ts";

const resultsMax = 64;
const notAccepted =
  "this agent accepts runs only with an encryption key, when bound to loopback, or with -allow-unencrypted-runs";

export interface RunServerDeps extends LocalRunDeps {
  acceptsRuns(): boolean;
  scripts(): readonly EventScript[];
}

export class RunServer implements ChannelService {
  readonly channelsMax = 64;
  private readonly deps: RunServerDeps;
  /** Both by the ID of the run, oldest first. */
  private readonly running = new Map<string, LocalRun>();
  private readonly results = new Map<string, RunRecord>();

  constructor(deps: RunServerDeps) {
    this.deps = deps;
  }

  accept(channel: Channel): ChannelHandler | string {
    if (!this.deps.acceptsRuns()) return notAccepted;
    let run: LocalRun | undefined;
    let isOpen = true;
    // Without a caller, the output is discarded and the script continues.
    const send = (record: RunRecord): boolean => !isOpen || channel.send(encodeFrame(record));
    const unexpected = (): void => undefined;
    let receive = (message: Uint8Array): void => {
      const request = decodeRunMessage(commands.run.request, message);
      if (request === undefined) return void channel.abort("invalid request");
      void this.answer(request, channel).then((result) => {
        if (result !== undefined) return finish(channel, result);
        receive = (payload) => {
          run = this.start(request, payload, channel, send);
        };
        send(runRecord("ready"));
      });
    };
    return {
      messageBytesMax: runPayloadBytesMax,
      received: (message) => {
        const step = receive;
        receive = unexpected;
        step(message);
      },
      drained: () => run?.resume(),
      closed: () => {
        isOpen = false;
        run?.resume();
      },
    };
  }

  /** Allows the agent to exit. Running scripts continue. */
  stop(): void {
    for (const [id, run] of this.running) {
      this.log("WARN", `Run ${id} of '${run.name}' continues without the agent. Its result will be unknown`);
      run.abandon();
    }
  }

  /** Resolves with the result, or with undefined if the script is to start. */
  private async answer(request: RunRequest, channel: Channel): Promise<RunRecord | undefined> {
    if (request.Action === "result") return this.recall(request.ID);
    const handler = this.chooseHandler(request);
    const refusal = typeof handler === "string" ? handler : await this.lacksChecks(request).catch(messageOf);
    if (refusal !== undefined) return this.refuse(request, channel, refusal);
    return request.Action === "dry-run" ? resultRecord("skipped", "dry run: has the handler") : undefined;
  }

  private recall(id: string): RunRecord {
    const run = this.running.get(id);
    if (run !== undefined) return resultRecord("unknown", "still running", { Targets: run.targets });
    return (
      this.results.get(id) ?? resultRecord("unknown", "no record: it did not start here, or the agent has forgotten it")
    );
  }

  /** Returns the handler that can start now, or the reason for a refusal. */
  private chooseHandler({ ID: id, Name: name }: RunRequest): EventScript | string {
    if (this.running.has(id) || this.results.has(id)) return `run ${id} has already started here`;
    const all = this.deps.scripts().filter(({ filter }) => filter.event === "run");
    const named = all.filter(({ filter }) => filter.name === name);
    if (named.length === 0) {
      const nearest = nearestWord(
        name,
        all.map(({ filter }) => filter.name),
      );
      const advice = nearest === undefined ? `Add -event-handler=run:${name}=SCRIPT` : `Did you mean "${nearest}"?`;
      return `no handler run:${name}. ${advice}`;
    }
    const [handler, second] = named.filter(({ members }) => members?.matches(this.deps.self()) ?? true);
    if (handler === undefined) return `the tags of the handler run:${name} do not match this node`;
    if (second !== undefined) return `several handlers run:${name} apply. Keep one`;
    if (!hasCommand(handler)) return `the handler run:${name} has no script. Write -event-handler=run:${name}=SCRIPT`;
    const others = [...this.running].filter(([, run]) => run.name === name).map(([other]) => other);
    return others.length < (handler.limits?.concurrency ?? 1) ? handler : `busy with run ${others.join(", ")}`;
  }

  private async lacksChecks({ HealthTimeoutMs }: RunRequest): Promise<string | undefined> {
    if (HealthTimeoutMs === 0 || (await this.deps.health.checks()).length > 0) return undefined;
    return "no checks to wait for. Declare one, such as -service api:9000/health";
  }

  private start(
    request: RunRequest,
    payload: Uint8Array,
    channel: Channel,
    send: (record: RunRecord) => boolean,
  ): LocalRun | undefined {
    // Another run or a reload can have come while the payload was on its way.
    const handler = this.chooseHandler(request);
    if (typeof handler === "string") return void finish(channel, this.refuse(request, channel, handler));
    const title = describeRun(request, channel);
    this.log("INFO", `${title}: started '${handler.script}' with a payload of ${payload.length} bytes`);
    const run = new LocalRun({ request, handler, from: channel.peer.name, payload, send }, this.deps);
    this.running.set(request.ID, run);
    void run.ended.then((result) => {
      const { Status: status, Reason: reason, DurationMs: durationMs } = result;
      this.log(
        status === "ok" ? "INFO" : "ERR",
        `${title}: ${status} after ${formatDuration(durationMs)}${reason && `: ${reason}`}`,
      );
      this.running.delete(request.ID);
      this.results.set(request.ID, result);
      const [oldest = ""] = this.results.keys();
      if (this.results.size > resultsMax) this.results.delete(oldest);
      // The caller already has the whole output.
      finish(channel, { ...result, Cut: false, Output: emptyBytes });
    });
    return run;
  }

  private refuse(request: RunRequest, channel: Channel, reason: string): RunRecord {
    if (request.Action === "run") this.log("WARN", `${describeRun(request, channel)}: refused: ${reason}`);
    return resultRecord("refused", reason);
  }

  private log(level: LogLevel, message: string): void {
    this.deps.host.logger.log(level, `agent: ${escapeUnprintable(message)}`);
  }
}

function finish(channel: Channel, result: RunRecord): void {
  channel.send(encodeFrame(result));
  channel.end();
}

function describeRun({ ID, Name, User }: RunRequest, { peer }: Channel): string {
  return `Run ${ID} of '${Name}' by ${User && `${User}@`}${peer.name}`;
}
