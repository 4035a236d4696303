import { STATUS_CODES } from "node:http";
import type { KeyReport } from "../../base/cluster/key-report.ts";
import { messageOf, refusalOf } from "../../base/errors.ts";

/** An answer that is an error. The detail is a sentence for people: what failed, with which value, and what to do next. */
export class Problem extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, detail: string, headers: Readonly<Record<string, string>> = {}) {
    super(detail);
    this.status = status;
    this.headers = headers;
  }

  /** The body in the "problem details" format of RFC 9457. */
  get json(): { readonly title: string; readonly status: number; readonly detail: string } {
    return { title: STATUS_CODES[this.status] ?? "Error", status: this.status, detail: this.message };
  }
}

/** A query parameter has a wrong value. The body also has the parts of `detail`, so that a form can name its field. */
export class WrongParameter extends Problem {
  private readonly wrong: { readonly parameter: string; readonly reason: string };

  constructor(parameter: string, reason: string) {
    super(400, `The query parameter "${parameter}" is wrong: ${reason}.`);
    this.wrong = { parameter, reason };
  }

  override get json() {
    return { ...super.json, wrong: this.wrong };
  }
}

const statusByCode: Readonly<Record<string, number>> = {
  AGENT_ERROR: 400,
  INVALID_OPTION: 400,
  NOT_SUPPORTED: 501,
  KEYS_FAILED: 502,
  CONNECTION_FAILED: 503,
  CONNECTION_CLOSED: 503,
};

/** Returns an error's message. For a failed key operation, the first member's reason is added as an example. */
function describeError(error: unknown): string {
  const { report } = error as { readonly report?: KeyReport };
  const [first] = report?.messages ?? [];
  const message = messageOf(error).trim(); // HashiCorp Serf ends lists of errors with empty lines
  return first === undefined ? message : `${message}. For example, ${first[0]}: ${first[1]}`;
}

/**
 * Turns a route's error into a Problem. It checks `code` and not the class, because the client that threw the error may
 * come from another bundle.
 */
export function toProblem(error: unknown): Problem {
  if (error instanceof Problem) return error;
  const { code } = error as { readonly code?: unknown };
  const status = typeof code === "string" ? (statusByCode[code] ?? 500) : 500;
  const refusal = refusalOf(error);
  if (refusal === "not-joined" || refusal === "too-many-held-events")
    return new Problem(503, describeError(error), { "Retry-After": "2" });
  // No `Retry-After` here: the agent may have carried out the request, and a retry would repeat it.
  if (code === "CONNECTION_CLOSED")
    return new Problem(
      status,
      `The agent does not answer: ${describeError(error)}. It may have carried out the request.`,
    );
  if (status === 503)
    return new Problem(status, `The agent does not answer: ${describeError(error)}`, { "Retry-After": "2" });
  return new Problem(status, describeError(error));
}
