import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { failingStage, type ServiceStatus, statuses } from "../../../services/status/status.ts";
import { capitalize, count, shortVersion } from "../format.ts";
import type { MemberState } from "../member.ts";
import { siteStops, worstFirst } from "../request-way.ts";
import type { RunEntry } from "../run.ts";
import { groupServices, isUnchecked, type Service, statusMarks, versionsOf } from "../services.ts";
import type { Past } from "../strip.ts";
import { explainStatus } from "../verdict.ts";
import type { Connection } from "./connection.ts";
import { ServiceLink, SiteLink } from "./member-link.tsx";
import { linkTo } from "./place.ts";
import { useRows } from "./rows.tsx";
import { StateMark, StateShape } from "./state-mark.tsx";
import { Strip, StripScale, usePast } from "./strip-view.tsx";

export interface ShownService extends Service, ServiceStatus {
  /** No failure is known, but nothing shows that it works. */
  readonly isUnchecked: boolean;
  readonly state: MemberState;
  readonly explanation: string;
}

const vanished = { instances: [], available: 0, serving: 0, left: [] };

/** Returns the services, those in trouble first, and then by name. */
export function useServices({ starts, statuses: found, view: { members } }: Connection): readonly ShownService[] {
  const present = useMemo(() => new Map(groupServices(members).map((one) => [one.name, one])), [members]);
  return useMemo(
    () =>
      found
        .map((one): ShownService => {
          const service = { ...(present.get(one.service) ?? vanished), ...one, name: one.service };
          const lacksProof = one.status === "up" && isUnchecked(service.instances);
          const state = lacksProof ? "left" : statusMarks[one.status];
          return {
            ...service,
            isUnchecked: lacksProof,
            state,
            explanation: explainStatus(one, service.instances, starts),
          };
        })
        .sort((one, other) => statuses.indexOf(one.status) - statuses.indexOf(other.status)),
    [present, found, starts],
  );
}

interface ServiceTableProps {
  readonly services: readonly ShownService[];
  readonly deploys: readonly RunEntry[];
  readonly atFirst: number;
}

/** One row for each service: its state, its version, and its recent past. */
export function ServiceTable({ atFirst, deploys, services }: ServiceTableProps): JSX.Element {
  const [shown, more] = useRows(services, atFirst);
  const past = usePast();
  return (
    <section aria-label="Services" class="services card">
      <ul>
        {shown.map((service) => (
          <ServiceRow
            key={service.name}
            service={service}
            past={past}
            running={deploys.find(({ deploy, progress }) => progress && deploy?.service === service.name)}
          />
        ))}
      </ul>
      <p class="services-foot">
        <span>{more}</span>
        {past && <StripScale past={past} />}
      </p>
    </section>
  );
}

interface ServiceRowProps {
  readonly service: ShownService;
  readonly past: Past | undefined;
  readonly running: RunEntry | undefined;
}

function ServiceRow({ past, running, service }: ServiceRowProps): JSX.Element {
  const { explanation, instances, isUnchecked, name, state, status } = service;
  const [site] = siteStops(instances, Date.now(), failingStage(service) !== undefined).sort(worstFirst);
  const versions = versionsOf(instances).join(", ");
  return (
    <li>
      <span class="name">
        <ServiceLink name={name} />
        {site && (
          <span class="muted cut" title={`${site.title}: ${site.text}`}>
            <StateShape state={site.state} /> <SiteLink url={site.title} />
          </span>
        )}
      </span>
      <StateMark state={state} label={isUnchecked ? "Not checked" : capitalize(status)} />
      <span class="version cut">
        {running ? (
          <a class="sent" href={linkTo(["runs", running.id])}>
            Deploying {shortVersion(running.deploy!.version)}
          </a>
        ) : (
          versions && (
            <>
              <span class="muted">version</span> {versions}
            </>
          )
        )}
      </span>
      <span class="muted number">{describeReadiness(service)}</span>
      {past ? (
        <Strip past={past} service={past.services.find((one) => one.name === name)} isChecked={!isUnchecked} />
      ) : (
        <span class="past" />
      )}
      {explanation !== "" && <span class={`cause text ${status === "up" ? "muted" : state}`}>{explanation}</span>}
    </li>
  );
}

/** An instance that should get requests is not called ready if nothing checks it, or if clients may not reach it. */
function describeReadiness(service: ShownService): string {
  const { instances, isUnchecked, serving, status } = service;
  const stage = failingStage(service);
  const isInDoubt = isUnchecked || status === "unknown" || stage === "site" || stage === "balancers";
  if (isInDoubt) return count(instances.length, "instance");
  return `${serving.toLocaleString("en")} of ${instances.length.toLocaleString("en")} ready`;
}
