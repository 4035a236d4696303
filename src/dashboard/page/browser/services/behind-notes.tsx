import type { JSX } from "preact";
import type { ListedInstance } from "../../../../base/cluster/service-instance.ts";
import { adviseOnBehind, catchUpCommand, listBehind, phraseBehind } from "../../../../services/releases/behind-text.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { useRows } from "../parts/rows.tsx";

const notesAtFirst = 3;

/** Explains the instances that have missed a release, each with the command that updates its member. */
export function BehindNotes({ instances }: { readonly instances: readonly ListedInstance[] }): JSX.Element | null {
  const [shown, more] = useRows(listBehind(instances), notesAtFirst);
  if (shown.length === 0) return null;
  return (
    <section aria-labelledby="behind" class="send">
      <h2 id="behind">Behind the release</h2>
      {shown.map((one) => (
        <div key={`${one.service} ${one.node}`} class="send">
          <p class="text">
            {one.service} on {one.node} {phraseBehind(one)}. {adviseOnBehind(one)}:
          </p>
          <CommandLine text={catchUpCommand(one)} />
        </div>
      ))}
      {more}
    </section>
  );
}
