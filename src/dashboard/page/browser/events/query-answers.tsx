import type { JSX } from "preact";
import { formatCount } from "../../../shared/format.ts";
import type { QueryLine } from "../api.ts";
import { MemberLink, MemberLinks } from "../parts/member-link.tsx";
import { Output } from "../parts/output-view.tsx";

interface QueryAnswersProps {
  readonly lines: readonly QueryLine[];
  /** The request has failed, so no further answer will come. */
  readonly isBroken: boolean;
}

/** The answers to a query so far. */
export function QueryAnswers({ isBroken, lines }: QueryAnswersProps): JSX.Element {
  const responses = lines.filter((line) => line.kind === "response");
  const acks = lines.filter((line) => line.kind === "ack").length;
  const end = lines.find((line) => line.kind === "end");
  return (
    <div class="answers">
      <p role="status">
        {end ? "Finished" : isBroken ? "Interrupted" : "Waiting"}: {formatCount(acks, "acknowledgement")},{" "}
        {formatCount(responses.length, "answer")}
      </p>
      {end !== undefined && end.unanswered.length > 0 && (
        <div class="unanswered">
          <p class="problem">No answer from {formatCount(end.unanswered.length, "member")}:</p>
          <MemberLinks names={end.unanswered} />
        </div>
      )}
      {end !== undefined && acks > responses.length && (
        <p class="muted">A member answers only if it has a handler for the query, and that handler prints something.</p>
      )}
      <ol class="events">
        {responses.map(({ from, payload }, i) => (
          <li key={`${i} ${from}`}>
            <MemberLink name={from} />
            <Output as="code" text={payload} />
          </li>
        ))}
      </ol>
    </div>
  );
}
