import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { asSentence, capitalize } from "../format.ts";
import type { Member } from "../member.ts";
import { groupServices, type Service, siteMarks, siteRemarks, versionsOf } from "../services.ts";
import { judgeStanding, type PoolTroubles, type Standing, standingMarks } from "../standing.ts";
import type { Past } from "../strip.ts";
import { ServiceLink } from "./member-link.tsx";
import { useRows } from "./rows.tsx";
import { StateMark, StateShape } from "./state-mark.tsx";
import { Strip, StripScale, usePast } from "./strip-view.tsx";

const states = Object.keys(standingMarks);

export interface JudgedService extends Service {
  readonly standing: Standing;
}

/** Returns the services, those in trouble first, and then by name. */
export function useServices(members: readonly Member[], pools: PoolTroubles | undefined): readonly JudgedService[] {
  const services = useMemo(() => groupServices(members), [members]);
  return useMemo(() => {
    const rank = ({ standing }: JudgedService) => states.indexOf(standing.state);
    return services
      .map((one) => ({ ...one, standing: judgeStanding(one, pools, Date.now()) }))
      .sort((one, other) => rank(one) - rank(other) || (one.name < other.name ? -1 : 1));
  }, [services, pools]);
}

interface ServiceTableProps {
  readonly services: readonly JudgedService[];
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

function ServiceRow({ past, service }: { readonly service: JudgedService; readonly past: Past | undefined }) {
  const { instances, name, serving, standing } = service;
  const [remark] = siteRemarks(instances, Date.now());
  return (
    <li>
      <span class="name">
        <ServiceLink name={name} />
        {remark && (
          <span class="muted cut" title={`${siteMarks[remark.kind].label}: ${remark.url}`}>
            <StateShape state={standing.place && remark.kind === "works" ? "left" : siteMarks[remark.kind].state} />{" "}
            {remark.url}
          </span>
        )}
      </span>
      <StateMark state={standingMarks[standing.state]} label={capitalize(standing.state)} />
      <span class="version cut">{versionsOf(instances).join(", ")}</span>
      <span class="muted number">
        {serving.toLocaleString("en")} of {instances.length.toLocaleString("en")} ready
      </span>
      {past ? <Strip past={past} service={past.services.find((one) => one.name === name)} /> : <span class="strip" />}
      {standing.cause !== "" && (
        <span class={`cause text ${standingMarks[standing.state]}`}>{asSentence(standing.cause)}</span>
      )}
    </li>
  );
}
