/** Sends one post over HTTP. */

import type { IncomingHttpHeaders } from "node:http";
import { escapeUnprintable } from "../../../base/text/unprintable.ts";
import { requestHttp } from "../../system.ts";
import { routeByProxy } from "./proxy-route.ts";

export const retryAfterMsMax = 86_400_000;
const reasonLengthMax = 200;

export interface PostRequest {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface PostResponse {
  readonly status: number;
  /** The value of the header Retry-After, in milliseconds. */
  readonly retryAfterMs?: number;
  /** The beginning of the body of a refusal, as one line. */
  readonly reason?: string;
}

/** Rejects if there is no answer. The error message does not contain the URL. */
export type SendPost = (request: PostRequest) => Promise<PostResponse>;

/** Does not follow redirects, because the signature is meant for the original host. */
export const postByHttp: SendPost = async (post) => {
  const request = { ...post, method: "POST", refusalBytesMax: 4096, route: routeByProxy };
  const { status, headers, body } = await requestHttp(request);
  const retryAfterMs = readRetryAfter(headers, Date.now());
  const reason = readReason(body.toString(), post);
  return { status, ...(retryAfterMs !== undefined && { retryAfterMs }), ...(reason !== "" && { reason }) };
};

/** Reads Retry-After: seconds or a date. A date is compared with the Date header, so the clocks need not agree. */
export function readRetryAfter(headers: IncomingHttpHeaders, nowMs: number): number | undefined {
  const { "retry-after": text = "", date = "" } = headers;
  const waitMs = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : readDate(text) - (readDate(date) || nowMs);
  return Number.isNaN(waitMs) ? undefined : Math.min(retryAfterMsMax, Math.max(0, waitMs));
}

/** Parses an HTTP date. All three formats of RFC 9110 are in GMT, but the oldest lacks the suffix "GMT". */
function readDate(text: string): number {
  return /\d\d:\d\d:\d\d/.test(text) ? Date.parse(`${text.replace(/ GMT$/, "")} GMT`) : Number.NaN;
}

/**
 * Turns the body of an error response into one line for the log, or "" if it is HTML. The body can repeat secrets from
 * the request's URL or headers. So each part of those with 6 or more characters is removed from the line.
 */
export function readReason(body: string, { url, headers }: Pick<PostRequest, "url" | "headers">): string {
  if (body.trimStart().startsWith("<")) return "";
  const { pathname, search, searchParams } = new URL(url);
  const texts = [pathname, search, ...searchParams.values(), ...Object.values(headers)];
  const parts = texts.flatMap((text) => text.split(/[/?&=\s]/)).filter(({ length }) => length >= 6);
  const line = parts
    .reduce((text, part) => text.replaceAll(part, "…"), body)
    .replace(/\s+/g, " ")
    .trim();
  return escapeUnprintable(line.length > reasonLengthMax ? `${line.slice(0, reasonLengthMax)}…` : line);
}
