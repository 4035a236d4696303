/** What a target of a deploy gets when it requests its URLs, in the records of the command `run`. */

import type { UrlResult } from "../base/cluster/service-instance.ts";
import { readUrlResult } from "../base/cluster/site-url.ts";
import { urlVisitsMax } from "./bodies/runs.ts";
import type { RunRecord } from "./runs.ts";

export interface UrlVisit {
  readonly url: string;
  /** Undefined if the program of the instance has not answered, or the instance has gone meanwhile. */
  readonly result: Omit<UrlResult, "certificate"> | undefined;
}

/** If there are too many, it leaves out those that work. */
export function encodeVisits(visits: readonly UrlVisit[]): Pick<RunRecord, "Urls"> {
  const works = ({ result }: UrlVisit) => Number(result?.state === "works");
  const chosen = visits.toSorted((a, b) => works(a) - works(b)).slice(0, urlVisitsMax);
  return {
    Urls: chosen.map(({ url, result }) => ({ Answer: result?.answer ?? "", State: result?.state ?? "", Url: url })),
  };
}

/** Returns undefined if the target has not taken the step. */
export function decodeVisits({ Urls }: RunRecord): UrlVisit[] | undefined {
  return Urls?.map(({ Answer: answer, State: state, Url: url }) => ({ url, result: readUrlResult({ answer, state }) }));
}

/** Returns why a deploy cannot go on, for visits of URLs that worked before it. Only a failure is final. */
export function judgeFormerUrls(
  visits: readonly UrlVisit[],
  advice: string,
): { reason: string; isFinal: boolean } | undefined {
  const failed = visits.find(({ result }) => result?.state === "fails");
  if (failed)
    return { reason: `${failed.url} worked before, and now fails: ${failed.result!.answer}. ${advice}`, isFinal: true };
  const open = visits.find(({ result }) => result === undefined);
  return open && { reason: `there is no result for ${open.url}`, isFinal: false };
}
