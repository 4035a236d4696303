import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { failingStage, type ServiceStatus, statuses } from "../../../services/status/status.ts";
import { asSentence, capitalize } from "../format.ts";
import { groupServices, type Service, siteMarks, siteRemarks, statusMarks, versionsOf } from "../services.ts";
import type { Past } from "../strip.ts";
import type { Connection } from "./connection.ts";
import { ServiceLink } from "./member-link.tsx";
import { useRows } from "./rows.tsx";
import { StateMark, StateShape } from "./state-mark.tsx";
import { Strip, StripScale, usePast } from "./strip-view.tsx";

export type ShownService = Service & ServiceStatus;

const vanished = { instances: [], available: 0, serving: 0, left: [] };

/** Returns the services, those in trouble first, and then by name. */
export function useServices({ statuses: found, view: { members } }: Connection): readonly ShownService[] {
  const present = useMemo(() => new Map(groupServices(members).map((one) => [one.name, one])), [members]);
  return useMemo(
    () =>
      found
        .map((one) => ({ ...(present.get(one.service) ?? vanished), ...one, name: one.service }))
        .sort((one, other) => statuses.indexOf(one.status) - statuses.indexOf(other.status)),
    [present, found],
  );
}

interface ServiceTableProps {
  readonly services: readonly ShownService[];
  readonly atFirst: number;
}

/** One row for each service: its state, its version, and its last 24 hours. */
export function ServiceTable({ atFirst, services }: ServiceTableProps): JSX.Element {
  const [shown, more] = useRows(services, atFirst);
  const past = usePast().value;
  return (
    <section aria-label="Services" class="services card">
      <ul>
        {shown.map((service) => (
          <ServiceRow key={service.name} service={service} past={past} />
        ))}
      </ul>
      <p class="services-foot">
        <span>{more}</span>
        {past && <StripScale />}
      </p>
    </section>
  );
}

function ServiceRow({ past, service }: { readonly service: ShownService; readonly past: Past | undefined }) {
  const { cause, instances, name, serving, status } = service;
  const [remark] = siteRemarks(instances, Date.now());
  return (
    <li>
      <span class="name">
        <ServiceLink name={name} />
        {remark && (
          <span class="muted cut" title={`${siteMarks[remark.kind].label}: ${remark.url}`}>
            <StateShape
              state={failingStage(service) && remark.kind === "works" ? "left" : siteMarks[remark.kind].state}
            />{" "}
            {remark.url}
          </span>
        )}
      </span>
      <StateMark state={statusMarks[status]} label={capitalize(status)} />
      <span class="version cut">{versionsOf(instances).join(", ")}</span>
      <span class="muted number">
        {serving.toLocaleString("en")} of {instances.length.toLocaleString("en")} ready
      </span>
      {past ? <Strip past={past} service={past.services.find((one) => one.name === name)} /> : <span class="strip" />}
      {cause !== "" && <span class={`cause text ${statusMarks[status]}`}>{asSentence(cause)}</span>}
    </li>
  );
}
