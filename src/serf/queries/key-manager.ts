import { base64Encode } from "../../base/bytes.ts";
import {
  type KeyOperation,
  type KeyReport,
  keyCommands,
  separateUnsaved,
  unsavedMessage,
} from "../../base/cluster/key-report.ts";
import { messageOf } from "../../base/errors.ts";
import { goBase64Decode } from "../../base/go/base64.ts";
import type { Logger } from "../../base/host.ts";
import { isRejected } from "../../base/rejected.ts";
import { keyIsUnknown } from "../../memberlist/keyring.ts";
import type { SerfMember } from "../members/member.ts";
import { internalQueryPrefix } from "./internal-queries.ts";
import type { KeyAnswersDeps } from "./key-answers.ts";
import { keyMessageTypes, keyRequest, keyResponse } from "./key-messages.ts";
import { whyKeysAreExposed, whyMembersWouldBeLockedOut } from "./key-refusals.ts";
import type { OpenQueries } from "./open-queries.ts";

/** The report while answers arrive. */
interface Tally {
  nodeCount: number;
  responseCount: number;
  errorCount: number;
  readonly messages: Map<string, string>;
  readonly keys: Map<string, number>;
  readonly primaryKeys: Map<string, number>;
  /** The members whose keyring lacks the key that the operation is about. */
  readonly membersWithoutKey: string[];
}

interface PendingOperation {
  readonly operation: KeyOperation;
  readonly key: string;
  readonly done: (report: KeyReport) => void;
}

/** Changes the keys of all members, one change after another, because a key must be installed before its use. */
export class KeyManager {
  private readonly deps: KeyAnswersDeps;
  private readonly queries: OpenQueries;
  private readonly logger: Logger;
  private readonly waiting: PendingOperation[] = [];
  private isBusy = false;
  private isStopped = false;

  constructor(deps: KeyAnswersDeps, queries: OpenQueries, logger: Logger) {
    this.deps = deps;
    this.queries = queries;
    this.logger = logger;
  }

  /** `key` is in base64; empty for a listing. `done` is called once, perhaps synchronously. */
  request(operation: KeyOperation, key: string, done: (report: KeyReport) => void): void {
    this.waiting.push({ operation, key, done });
    if (!this.isBusy) this.startNext();
  }

  /** Begins no more operations. */
  stop(): void {
    this.isStopped = true;
  }

  private startNext(): void {
    const next = this.waiting.shift();
    this.isBusy = next !== undefined;
    if (next === undefined) return;
    this.run(next, (report) => {
      try {
        next.done(report);
      } finally {
        this.startNext();
      }
    });
  }

  private run({ operation, key }: PendingOperation, done: (report: KeyReport) => void): void {
    const decoded = goBase64Decode(key);
    const refusal = this.isStopped
      ? "the node is shut down"
      : (whyKeysAreExposed(this.deps) ?? whyMembersWouldBeLockedOut(this.deps, operation));
    if ("problem" in decoded) done(toReport(emptyTally(), decoded.problem));
    else if (refusal !== undefined) done(toReport(emptyTally(), refusal));
    else if (operation === "use") this.useIfKnown(decoded.bytes, done);
    else this.perform(operation, decoded.bytes, done);
  }

  /** Changes the primary key only if every member has the key. A member without it could not read later messages. */
  private useIfKnown(key: Uint8Array, done: (report: KeyReport) => void): void {
    const tally = emptyTally();
    const ended = (): void => {
      for (const name of tally.membersWithoutKey) tally.messages.set(name, keyIsUnknown);
      // A member that cannot list its keys cannot change them either, so it counts as an error. If all members fail,
      // the change is sent anyway, so that the report has the members' own errors for the change.
      const refusals = tally.errorCount < tally.responseCount ? tally.errorCount : 0;
      tally.errorCount = tally.membersWithoutKey.length + refusals;
      const report = toReport(tally);
      if (report.problem === undefined && !this.isStopped) this.perform("use", key, done);
      else done({ ...report, keys: new Map(), primaryKeys: new Map() });
    };
    const problem = this.ask("list", key, tally, ended);
    if (problem !== undefined) done(toReport(tally, problem));
  }

  private perform(operation: KeyOperation, key: Uint8Array, done: (report: KeyReport) => void): void {
    const tally = emptyTally();
    const problem = this.ask(operation, key, tally, () => done(toReport(tally)));
    if (problem !== undefined) done(toReport(tally, problem));
  }

  /** Sends the key query. If sending fails, returns the reason and never calls `ended`. */
  private ask(operation: KeyOperation, key: Uint8Array, tally: Tally, ended: () => void): string | undefined {
    const asked = base64Encode(key);
    const payload = keyRequest.encode({ key }, keyMessageTypes.request);
    const silent = new Set(this.namesWithStatus("alive"));
    try {
      const sent = this.queries.ask(
        `${internalQueryPrefix}${keyCommands[operation]}`,
        payload,
        {},
        {
          responded: (from, answer) => {
            silent.delete(from);
            this.countResponse(from, answer, asked, tally);
            if (tally.responseCount === tally.nodeCount) sent.stop();
          },
          ended: () => {
            if (tally.responseCount < tally.nodeCount)
              for (const name of silent) tally.messages.set(name, "no response");
            ended();
          },
        },
      );
    } catch (error) {
      return messageOf(error);
    }
    tally.nodeCount = this.deps.memberlist().aliveCount;
    if (operation === "install") this.warnOfAbsent();
    return undefined;
  }

  private countResponse(from: string, answer: Uint8Array, asked: string, tally: Tally): void {
    tally.responseCount += 1;
    const response = readResponse(answer);
    if (typeof response === "string") {
      tally.errorCount += 1;
      tally.messages.set(from, response);
      return;
    }
    const { succeeded, message, keys = [], primaryKey } = response;
    if (!succeeded) tally.errorCount += 1;
    if (!succeeded || message !== "") tally.messages.set(from, message);
    if (succeeded && message !== "" && message !== unsavedMessage) this.logger.log("WARN", `serf: ${message}`);
    // A list that comes with a message was truncated, so it does not show that the member lacks the key.
    if (succeeded && message === "" && !keys.includes(asked)) tally.membersWithoutKey.push(from);
    for (const key of keys) increment(tally.keys, key);
    if (primaryKey !== "") increment(tally.primaryKeys, primaryKey);
  }

  /** Warns that failed members miss a new key, and will return without it. */
  private warnOfAbsent(): void {
    const absent = this.namesWithStatus("failed");
    if (absent.length === 0) return;
    const names = absent.join(", ");
    this.logger.log("WARN", `serf: ${keyCommands.install} does not reach members that are down: ${names}`);
  }

  private namesWithStatus(status: SerfMember["status"]): readonly string[] {
    return this.deps.membership.withStatus(status).map(({ name }) => name);
  }
}

/** Returns HashiCorp Serf's error message as a string if the answer is invalid. */
function readResponse(answer: Uint8Array) {
  const shown = `[${answer.join(" ")}]`;
  if (answer[0] !== keyMessageTypes.response) return `Invalid key query response type: ${shown}`;
  const response = keyResponse.decode(answer, 1);
  return isRejected(response) ? `Failed to decode key query response: ${shown}` : response;
}

function emptyTally(): Tally {
  const maps = { messages: new Map(), keys: new Map(), primaryKeys: new Map(), membersWithoutKey: [] };
  return { nodeCount: 0, responseCount: 0, errorCount: 0, ...maps };
}

function toReport({ membersWithoutKey: _, ...tally }: Tally, given?: string): KeyReport {
  const { nodeCount, responseCount, errorCount } = tally;
  let problem = given;
  if (problem !== undefined) return { ...tally, problem };
  if (errorCount > 0) problem = `${errorCount}/${nodeCount} nodes reported failure`;
  else if (responseCount !== nodeCount) problem = `${responseCount}/${nodeCount} nodes reported success`;
  return separateUnsaved({ ...tally, problem });
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
