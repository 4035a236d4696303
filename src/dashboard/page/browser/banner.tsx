import type { JSX } from "preact";
import type { Verdict } from "../verdict.ts";
import { linkTo } from "./place.ts";
import { StateShape } from "./state-mark.tsx";

/** Repeats the overview's headline as a banner on all other views. It shows nothing while all is well. */
export function Banner({
  verdict: { isOutage, service, state, text },
}: {
  readonly verdict: Verdict;
}): JSX.Element | null {
  if (state === "alive") return null;
  return (
    <a class={`banner ${state}`} href={linkTo(service === undefined ? [] : ["services", service])} aria-live="polite">
      <StateShape state={state} />
      <span class="text">{`${isOutage ? "Outage" : "Needs attention"}: ${text}`}</span>
    </a>
  );
}
