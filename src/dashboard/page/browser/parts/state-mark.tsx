import type { JSX } from "preact";
import type { MemberState } from "../../../shared/member.ts";

export const stateLabels: Readonly<Record<MemberState, string>> = {
  failed: "Failed",
  unhealthy: "Unhealthy",
  maintenance: "Maintenance",
  suspected: "Suspected",
  behind: "Behind",
  leaving: "Leaving",
  alive: "Alive",
  left: "Left",
};

/** Each state has a shape of its own, so that states can be distinguished without colours. */
const shapes: Readonly<Record<MemberState, JSX.Element>> = {
  failed: <path d="M3 3l10 10M13 3L3 13" stroke="currentColor" stroke-width="3" stroke-linecap="round" />,
  unhealthy: <path d="M8 1l7 7-7 7-7-7z" fill="currentColor" />,
  maintenance: <path d="M5 3v10M11 3v10" stroke="currentColor" stroke-width="3" />,
  suspected: <path d="M8 2L15 14H1z" fill="none" stroke="currentColor" stroke-width="2.2" stroke-linejoin="round" />,
  behind: <path d="M13 2v12L3 8z" fill="none" stroke="currentColor" stroke-width="2.2" stroke-linejoin="round" />,
  leaving: (
    <path d="M2 8h10M8 3.5L12.5 8 8 12.5" fill="none" stroke="currentColor" stroke-width="2.2" stroke-linecap="round" />
  ),
  alive: <circle cx="8" cy="8" r="5" fill="currentColor" />,
  left: <circle cx="8" cy="8" r="4.5" fill="none" stroke="currentColor" stroke-width="2" />,
};

/** A state as a coloured shape. The text beside it names the state. */
export function StateShape({ state }: { readonly state: MemberState }): JSX.Element {
  return (
    <svg class={`shape ${state}`} viewBox="0 0 16 16" aria-hidden="true">
      {shapes[state]}
    </svg>
  );
}

/** Draws a state's shape with its name beside it. */
export function StateMark({ label, state }: { readonly state: MemberState; readonly label?: string }): JSX.Element {
  return (
    <span class={`state ${state}`}>
      <StateShape state={state} />
      {label ?? stateLabels[state]}
    </span>
  );
}

/** The headline of a view: the shape of a state, a verdict, and further details in smaller type. */
export function Headline({
  more,
  state,
  text,
}: {
  readonly state: MemberState;
  readonly text: string;
  readonly more: string;
}): JSX.Element {
  return (
    <h1 class={`verdict ${state}`} aria-live="polite">
      <StateShape state={state} />
      <span class="text">
        {text}
        {more !== "" && <small>{more}</small>}
      </span>
    </h1>
  );
}
