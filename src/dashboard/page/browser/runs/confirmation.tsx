import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { listAbridged } from "../../../../base/text/abridge.ts";
import { asSentence, shortVersion } from "../../../shared/format.ts";
import type { Run } from "../../../shared/run.ts";

interface ConfirmationProps {
  readonly dryRuns: readonly Run[];
  readonly children: ComponentChildren;
  cancel(): void;
  confirm(): void;
}

/** Asks before a run or a deploy starts, and shows the warnings and refusals of its dry runs. */
export function Confirmation({ cancel, children, confirm, dryRuns }: ConfirmationProps): JSX.Element {
  const refusals = dryRuns.flatMap(({ results }) => results).filter(({ status }) => status === "refused");
  const down = dryRuns.flatMap(({ facts }) => facts.unfinished["was-down"] ?? []);
  const warnings = [
    ...dryRuns.flatMap((run) => run.warnings ?? []),
    ...(down.length > 0
      ? [`${listAbridged(down, 3)} ${down.length === 1 ? "is" : "are"} down, and will be left out.`]
      : []),
    ...refusals.slice(0, 3).map(({ node, reason }) => `${node} refuses it: ${shortVersion(reason)}`),
  ];
  const cancelButton = useRef<HTMLButtonElement>(null);
  useEffect(() => cancelButton.current?.focus(), []);
  return (
    <section class="send" role="alert" onKeyDown={({ key }) => key === "Escape" && cancel()}>
      {warnings.map((text) => (
        <p key={text} class="warning text">
          {asSentence(text)}
        </p>
      ))}
      {children}
      <p class="check">
        <button type="button" ref={cancelButton} onClick={cancel}>
          Cancel
        </button>
        <button type="button" class="main" onClick={confirm}>
          {dryRuns[0]?.deploy ? "Yes, deploy it" : "Yes, run it"}
        </button>
      </p>
    </section>
  );
}

export function describeTargetCount({ length }: readonly string[]): string {
  return length === 1 ? "this member" : `these ${length} members`;
}
