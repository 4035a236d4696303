/** A deploy's target requests the URLs of its instances. This file encodes, decodes and evaluates the results. */

import type { UrlResult } from "../base/cluster/service-instance.ts";
import { readUrlResult } from "../base/cluster/site-url.ts";
import { urlVisitsMax } from "./bodies/runs.ts";
import type { RunRecord } from "./runs.ts";

export interface UrlVisit {
  readonly url: string;
  /** Undefined if the program of the instance has not answered, or the instance was removed meanwhile. */
  readonly result: Omit<UrlResult, "certificate"> | undefined;
}

/** Encodes at most `urlVisitsMax` visits. URLs that work are the first to be left out. */
export function encodeVisits(visits: readonly UrlVisit[]): Pick<RunRecord, "Urls"> {
  const works = ({ result }: UrlVisit) => Number(result?.state === "works");
  const chosen = visits.toSorted((a, b) => works(a) - works(b)).slice(0, urlVisitsMax);
  return {
    Urls: chosen.map(({ url, result }) => ({ Answer: result?.answer ?? "", State: result?.state ?? "", Url: url })),
  };
}

/** Returns undefined if the record has no `Urls`, because the target has not performed "visit" or "revisit". */
export function decodeVisits({ Urls }: RunRecord): UrlVisit[] | undefined {
  return Urls?.map(({ Answer: answer, State: state, Url: url }) => ({ url, result: readUrlResult({ answer, state }) }));
}

/**
 * Returns why the deploy cannot continue, or undefined. `visits` has the URLs that worked before the deploy. `isFailing`
 * is true if a URL fails now, and false if a result is missing, because that result may still arrive.
 */
export function findUrlObstacle(
  visits: readonly UrlVisit[],
  advice: string,
): { reason: string; isFailing: boolean } | undefined {
  const failed = visits.find(({ result }) => result?.state === "fails");
  if (failed)
    return {
      reason: `${failed.url} worked before, and now fails: ${failed.result!.answer}. ${advice}`,
      isFailing: true,
    };
  const open = visits.find(({ result }) => result === undefined);
  return open && { reason: `there is no result for ${open.url}`, isFailing: false };
}
