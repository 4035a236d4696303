import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import type { ListedInstance } from "../../../base/cluster/service-instance.ts";
import { instanceKey, showAddress } from "../../../services/instances.ts";
import { countVersions, describeVersions } from "../../../services/view/versions.ts";
import type { Member } from "../member.ts";
import { groupServices, healthStates, type Service } from "../services.ts";
import type { AgentInfo } from "./api.ts";
import { MemberLink } from "./member-link.tsx";
import { linkTo } from "./place.ts";
import { RetireService } from "./retire-service.tsx";
import { useRows } from "./rows.tsx";
import { StateMark } from "./state-mark.tsx";

const healths = Object.keys(healthStates);
const collator = new Intl.Collator("en", { numeric: true });
const standings: Partial<Record<ListedInstance["why"], string>> = {
  "weight 0": "No requests: weight 0",
  restarting: "Gets requests while its agent restarts",
  silent: "Gets requests, because it answers",
};

interface ServicesPageProps {
  readonly members: readonly Member[];
  readonly agent: AgentInfo | undefined;
  /** Shows only this service. */
  readonly name: string | undefined;
}

/** Which members provide each service, those in trouble first. */
export function ServicesPage({ agent, members, name }: ServicesPageProps): JSX.Element {
  const all = useMemo(() => groupServices(members), [members]);
  const versions = useMemo(() => countVersions(members), [members]);
  const [services, more] = useRows(name === undefined ? all : all.filter((one) => one.name === name), 30);
  return (
    <div>
      <h1 class="hidden">Services</h1>
      {services.length === 0 && (
        <p class="notice text">
          No member provides {name ?? "a service"}. Declare one with <code>serf agent -service api:9000</code>.
        </p>
      )}
      <div class="columns flush">
        {services.map((service) => (
          <section key={`${service.name} ${name}`} aria-label={service.name}>
            <h2 class="above">
              <ServiceLink name={service.name} /> <Availability service={service} />
            </h2>
            {versions.has(service.name) && (
              <p class="muted text">Versions: {describeVersions(versions.get(service.name)!)}</p>
            )}
            {service.left.length > 0 ? (
              <RetireService service={service} all={all} agent={agent} />
            ) : (
              <Instances instances={service.instances} atFirst={name === undefined ? 8 : 100} />
            )}
          </section>
        ))}
      </div>
      {more}
    </div>
  );
}

/** One line for each service. */
export function ServiceSummary({ members }: { readonly members: readonly Member[] }): JSX.Element | null {
  const [services, more] = useRows(
    useMemo(() => groupServices(members), [members]),
    8,
  );
  if (services.length === 0) return null;
  return (
    <section aria-labelledby="services">
      <h2 id="services">Services</h2>
      <ul>
        {services.map((service) => (
          <li key={service.name} class="above">
            <ServiceLink name={service.name} /> <Availability service={service} />
          </li>
        ))}
      </ul>
      {more}
    </section>
  );
}

interface InstancesProps {
  readonly instances: readonly ListedInstance[];
  readonly atFirst: number;
  /** Names the services instead of the members. */
  readonly isOfMember?: boolean;
}

export function Instances({ atFirst, instances, isOfMember }: InstancesProps): JSX.Element {
  const [shown, more] = useRows(
    useMemo(() => instances.toSorted(worstFirst), [instances]),
    atFirst,
  );
  return (
    <>
      <ul class="rows">
        {shown.map((one) => (
          <li key={`${one.service} ${one.id} ${one.node}`}>
            <StateMark state={healthStates[one.health]} label={one.health} />
            <span class="text">
              {isOfMember ? <ServiceLink name={one.service} /> : <MemberLink name={one.node} />}
              {one.id !== one.service && `${isOfMember ? "/" : " · "}${one.id}`}
            </span>
            <span class="muted text">{showAddress(one)}</span>
            <InstanceDetails instance={one} />
          </li>
        ))}
      </ul>
      {more}
    </>
  );
}

/** Shows nothing for an instance that gets requests and has no settings. */
function InstanceDetails({ instance }: { readonly instance: ListedInstance }): JSX.Element | null {
  const { health, reason, serving, tags, weight, why } = instance;
  const parts = [
    standings[why] ?? (!serving && `No requests${reason && `: ${reason}`}`),
    weight > 1 && `weight ${weight}`,
    ...Object.entries(tags).map(([tag, value]) => `${tag}=${value}`),
    instance.outdated && health !== "failed" && "may be outdated",
  ].filter(Boolean);
  return parts.length === 0 ? null : <span class="muted text details">{parts.join(" · ")}</span>;
}

function worstFirst(one: ListedInstance, other: ListedInstance): number {
  return (
    healths.indexOf(one.health) - healths.indexOf(other.health) ||
    collator.compare(one.node, other.node) ||
    collator.compare(instanceKey(one), instanceKey(other))
  );
}

function ServiceLink({ name }: { readonly name: string }): JSX.Element {
  return (
    <a class="text" href={linkTo(["services", name])}>
      {name}
    </a>
  );
}

function Availability({ service: { available, instances } }: { readonly service: Service }): JSX.Element {
  if (instances.length === 0) return <StateMark state="failed" label="Unavailable" />;
  if (available > 0 && !instances.some(({ serving }) => serving))
    return <StateMark state="suspected" label="No requests: weight 0" />;
  const state = available === 0 ? "failed" : available < instances.length ? "suspected" : "alive";
  return (
    <StateMark
      state={state}
      label={`${available.toLocaleString("en")} of ${instances.length.toLocaleString("en")} available`}
    />
  );
}
