import type { JSX } from "preact";
import type { ListedInstance } from "../../../base/cluster/service-instance.ts";
import { withAdvice } from "../../../services/view/site-remarks.ts";
import { siteMarks, siteRemarks } from "../services.ts";
import { useRows } from "./rows.tsx";
import { StateShape } from "./state-mark.tsx";

/** The verdicts on the URLs of one service. Members write URLs, so they are text and never links. */
export function SiteList({ instances }: { readonly instances: readonly ListedInstance[] }): JSX.Element {
  const [remarks, more] = useRows(siteRemarks(instances, Date.now()), 8);
  return (
    <>
      {remarks.map((remark) => (
        <p key={remark.text} class="text">
          <StateShape state={siteMarks[remark.kind].state} /> {withAdvice(remark)}
        </p>
      ))}
      {more}
    </>
  );
}
