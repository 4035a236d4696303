import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Diagnosis, Finding } from "../../../doctor/finding.ts";
import { writeShortSummary } from "../../../doctor/summary.ts";
import { clockTime } from "../../shared/format.ts";
import type { ClusterHeadline } from "../headline.ts";
import { useFetched, WhenFetched } from "./parts/fetched.tsx";
import { MemberLinks } from "./parts/member-link.tsx";
import { Output } from "./parts/output-view.tsx";
import { Headline, StateMark } from "./parts/state-mark.tsx";

const verdictStates = { healthy: "alive", incomplete: "suspected", problems: "failed" } as const;
const severityStates = { problem: "failed", unexamined: "suspected", note: "left" } as const;

/** Shows the findings of `serf doctor`. An examination asks many members, so it is repeated only on request. */
export function DoctorPage({ cluster }: { readonly cluster: ClusterHeadline }): JSX.Element {
  const [round, setRound] = useState(0);
  // The CSS class "stale" turns green marks grey while the cluster has trouble, because "Found no problem" would then
  // mislead. The findings can be older than the trouble, and they omit the members that only the dashboard remembers.
  return (
    <div class={cluster.state === "alive" ? "send prose" : "send prose stale"}>
      <Examination key={round} />
      <p>
        <button type="button" onClick={() => setRound(round + 1)}>
          Examine again
        </button>
      </p>
    </div>
  );
}

function Examination(): JSX.Element {
  const answer = useFetched<Diagnosis>("/v1/doctor");
  const startMs = useMemo(Date.now, []);
  return (
    <WhenFetched answer={answer} waiting="Examining the cluster …">
      {({ agent, examinedCount, findings, memberCount, verdict }) => (
        <>
          <Headline
            state={verdictStates[verdict]}
            text={writeShortSummary({ findings, examinedCount, memberCount })}
            more={`Seen by ${agent} at ${clockTime(startMs)}`}
          />
          {findings.map((finding) => (
            <FindingView key={finding.id + finding.title} finding={finding} />
          ))}
        </>
      )}
    </WhenFetched>
  );
}

function FindingView({
  finding: { evidence, members, remedy, severity, title },
}: {
  readonly finding: Finding;
}): JSX.Element {
  return (
    <article class="finding">
      <h2 class="text">
        <StateMark state={severityStates[severity]} label={`${severity}:`} /> {title}
      </h2>
      <MemberLinks names={members} />
      {evidence.length > 0 && <Output text={evidence.join("\x1b[m\n")} />}
      <p class="text">{remedy}</p>
    </article>
  );
}
