import { base64Encode } from "../../base/bytes.ts";
import { keyCommands, unsavedMessage } from "../../base/cluster/key-report.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { serfErrors } from "../../base/go/serf-errors.ts";
import type { Logger } from "../../base/host.ts";
import { isRejected } from "../../base/rejected.ts";
import type { Keyring } from "../../memberlist/keyring.ts";
import type { SerfDeps } from "../deps.ts";
import type { QueryEvent } from "../events/events.ts";
import type { InternalQueryHandler } from "./internal-queries.ts";
import { encodeKeyResponse, type KeyResponse, keyRequest } from "./key-messages.ts";
import { whyKeysAreExposed } from "./key-refusals.ts";
import { RelayTooLargeError } from "./query-answers.ts";

/** The fewest bytes that a key takes in an answer, by HashiCorp Serf's estimate. It bounds how many keys can fit. */
const keyBytesMin = 25;

export interface KeyAnswersDeps extends SerfDeps {
  /** Returns the node's function for storing keys, if there is one. That function returns a problem if it fails. */
  keyStore(): ((keys: readonly Uint8Array[]) => string | undefined) | undefined;
}

interface KeyChange {
  readonly query: string;
  /** The name of the operation in error logs. */
  readonly what: string;
  readonly apply: (keyring: Keyring, key: Uint8Array) => void;
}

const changes: readonly KeyChange[] = [
  { query: keyCommands.install, what: "install key", apply: (keyring, key) => keyring.add(key) },
  { query: keyCommands.use, what: "change primary key", apply: (keyring, key) => keyring.use(key) },
  { query: keyCommands.remove, what: "remove key", apply: (keyring, key) => keyring.remove(key) },
];

const failed = { succeeded: false, message: "", keys: undefined, primaryKey: "" };

/** Answers the queries that change or list the keys of the cluster, with HashiCorp Serf's texts. */
export class KeyAnswers {
  private readonly deps: KeyAnswersDeps;
  private readonly logger: Logger;

  constructor(deps: KeyAnswersDeps, logger: Logger) {
    this.deps = deps;
    this.logger = logger;
  }

  /** Returns the handlers of the key queries, by query name without the prefix `_serf_`. */
  handlers(): Readonly<Record<string, InternalQueryHandler>> {
    const changing = changes.map((change): [string, InternalQueryHandler] => [
      change.query,
      (query) => this.respond(query, this.refuse() ?? this.change(change, query.payload)),
    ]);
    const listing: InternalQueryHandler = (query) => this.respondWithKeys(query, this.refuse() ?? this.list());
    return { ...Object.fromEntries(changing), [keyCommands.list]: listing };
  }

  private refuse(): KeyResponse | undefined {
    const reason = whyKeysAreExposed(this.deps);
    return reason === undefined ? undefined : this.fail(reason);
  }

  private change({ query, what, apply }: KeyChange, payload: Uint8Array): KeyResponse {
    const request = keyRequest.decode(payload, 1);
    if (isRejected(request)) return this.fail(`Failed to decode key request: ${request.detail}`);
    const keyring = this.deps.memberlist().keyring;
    if (keyring === undefined) return this.fail(`No keyring to modify ${serfErrors.notEncrypted}`);
    this.logger.log("INFO", `serf: Received ${query} query`);
    try {
      apply(keyring, request.key);
    } catch (error) {
      return this.fail(messageOf(error), `Failed to ${what}: `);
    }
    const store = this.deps.keyStore();
    if (store === undefined) return { ...failed, succeeded: true, message: unsavedMessage };
    const problem = store(keyring.keys());
    if (problem !== undefined) return this.fail(problem);
    return { ...failed, succeeded: true };
  }

  private list(): KeyResponse {
    const keyring = this.deps.memberlist().keyring;
    if (keyring === undefined) return this.fail(`Keyring is empty ${serfErrors.notEncrypted}`);
    this.logger.log("INFO", `serf: Received ${keyCommands.list} query`);
    const keys = keyring.keys().map(base64Encode);
    return { succeeded: true, message: "", keys, primaryKey: keys[0]! };
  }

  private fail(message: string, logged = ""): KeyResponse {
    this.logger.log("ERR", `serf: ${logged}${message}`);
    return { ...failed, message };
  }

  private respond(query: QueryEvent, response: KeyResponse): void {
    query.respond(encodeKeyResponse(response));
  }

  /** Sends the list of keys, cut to fit into an answer. */
  private respondWithKeys(query: QueryEvent, response: KeyResponse): void {
    const { keys = [] } = response;
    if (this.respondIfFits(query, response)) return;
    const countMax = Math.floor(this.deps.options.queryResponseBytesMax / keyBytesMin);
    for (let count = Math.min(keys.length, countMax); count > 0; count--) {
      const message = `truncated key list response, showing first ${count} of ${keys.length} keys`;
      if (!this.respondIfFits(query, { ...response, message, keys: keys.slice(0, count) })) continue;
      this.logger.log("WARN", `serf: ${message}`);
      return;
    }
    throw new Error("Failed to truncate response so that it fits into message");
  }

  /** Sends the answer. Returns false if it is too large. */
  private respondIfFits(query: QueryEvent, response: KeyResponse): boolean {
    try {
      this.respond(query, response);
      return true;
    } catch (error) {
      const isTooLarge = error instanceof SerfError && error.code === "RESPONSE_TOO_LARGE";
      // If only the relayed copy is too large, the answer itself was sent, and a shorter one must not follow.
      if (isTooLarge && !(error instanceof RelayTooLargeError)) return false;
      throw error;
    }
  }
}
