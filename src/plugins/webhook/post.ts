/** Sends one post over HTTP. */

import { requestHttp } from "../shared/http-request.ts";

export interface PostRequest {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** The answer of the server. */
export interface PostAnswer {
  readonly status: number;
  /** The value of the header Retry-After, in milliseconds. */
  readonly retryAfterMs?: number;
}

/** Rejects if there is no answer. The error message does not contain the URL. */
export type Post = (request: PostRequest) => Promise<PostAnswer>;

/** Does not follow redirects, because the signature is meant for the original host. */
export const postByHttp: Post = async (post) => {
  const { status, headers } = await requestHttp({ ...post, method: "POST" });
  const retryAfterMs = readRetryAfter(headers["retry-after"]);
  return { status, ...(retryAfterMs !== undefined && { retryAfterMs }) };
};

/** Reads a number of seconds. A date is ignored: it is rare and requires synchronized clocks. */
function readRetryAfter(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,6}$/.test(text) ? Number(text) * 1000 : undefined;
}
