/** The `url` of an instance and its result, as they are declared and as they travel. */

import type { Checked } from "../options/options.ts";
import type { AnnouncedInstance, UrlResult } from "./service-instance.ts";

export const urlLengthMax = 256;
export const answerLengthMax = 64;
/** The latest time that a `Date` can have. */
const timeMsMax = 8.64e15;

/** Returns the usual spelling of a URL, so that members agree on it. A problem does not repeat it: it can have a password. */
export function readUrl(given: string): Checked<string> {
  const text = given.trim();
  if (!/^https?:\/\/[^/\\]/i.test(text) || /[\s\p{Cc}]/u.test(text) || !URL.canParse(text))
    return { problem: "the url must be one such as https://shop.example/health" };
  const url = new URL(text);
  if (url.username !== "" || url.password !== "")
    return { problem: "the url must have no user or password, because every member can read it" };
  url.hash = "";
  return url.href.length <= urlLengthMax
    ? { value: url.href }
    : { problem: `the url must have at most ${urlLengthMax} characters` };
}

/** Reads the fields of another process. It drops invalid ones, because they must not cost the instance its place in pools. */
export function readUrlFields(entry: unknown): Pick<AnnouncedInstance, "url" | "urlResult"> {
  const { url: given, urlResult: result } = Object(entry);
  const url = typeof given === "string" && given.length <= urlLengthMax ? readUrl(given) : undefined;
  if (url === undefined || "problem" in url) return {};
  const urlResult = readUrlResult(result);
  return { url: url.value, ...(urlResult && { urlResult }) };
}

export function readUrlResult(json: unknown): UrlResult | undefined {
  const { state, answer, certificate } = Object(json);
  const isAnswer = typeof answer === "string" && answer.length <= answerLengthMax && /^[\w ,.:()-]+$/.test(answer);
  if (!["works", "redirects", "fails"].includes(state) || !isAnswer) return undefined;
  const { fromMs, untilMs } = Object(certificate);
  const hasCertificate = [fromMs, untilMs].every((ms) => Number.isInteger(ms) && Math.abs(ms) <= timeMsMax);
  return { state, answer, ...(hasCertificate && { certificate: { fromMs, untilMs } }) };
}

/** An application can redirect each request to HTTPS or to its login before it looks at its health. */
export function warnOfRedirect(url: string, answer: string): string {
  return `${url} passes only by a redirect, ${answer}, so a broken version passes too. Use a URL that answers 200 without a login`;
}
