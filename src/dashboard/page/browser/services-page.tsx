import { Fragment, type JSX } from "preact";
import { useMemo } from "preact/hooks";
import type { ListedInstance } from "../../../base/cluster/service-instance.ts";
import { describeBalancer, describeFile, describeNoRoute } from "../../../services/consumers/balancer-view.ts";
import { instanceKey, showAddress } from "../../../services/instances.ts";
import { countVersions, describeVersions } from "../../../services/view/versions.ts";
import { escapeDisturbing, withoutColours } from "../disturbing.ts";
import { capitalize } from "../format.ts";
import type { Member } from "../member.ts";
import { groupServices, healthStates, type Service, siteMarks, siteRemarks } from "../services.ts";
import { useAnswer } from "./answer.tsx";
import type { AgentInfo, ServiceDetails } from "./api.ts";
import { MemberLink } from "./member-link.tsx";
import { Output } from "./output-view.tsx";
import { linkTo } from "./place.ts";
import { RetireService } from "./retire-service.tsx";
import { useRows } from "./rows.tsx";
import { DeploysOf } from "./run-entries.tsx";
import { SiteList } from "./site-list.tsx";
import { StateMark } from "./state-mark.tsx";

const healths = Object.keys(healthStates);
const collator = new Intl.Collator("en", { numeric: true });
const stateRemarks: Partial<Record<ListedInstance["why"], string>> = {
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
  const rowsOf = ({ instances }: Service) =>
    name === undefined ? (
      <Instances instances={instances} atFirst={8} />
    ) : (
      <ExplainedInstances name={name} instances={instances} memberCount={members.length} />
    );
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
            <SiteList instances={service.instances} />
            {service.left.length > 0 ? <RetireService service={service} all={all} agent={agent} /> : rowsOf(service)}
          </section>
        ))}
      </div>
      {more}
      {name !== undefined && <DeploysOf key={name} service={name} />}
    </div>
  );
}

interface ExplainedInstancesProps extends Pick<Service, "instances" | "name"> {
  readonly memberCount: number;
}

/** Why does an instance get no requests? The server asks all members, so a larger cluster is asked more rarely. */
function ExplainedInstances({ instances, memberCount, name }: ExplainedInstancesProps): JSX.Element {
  const { problem, value } = useAnswer<ServiceDetails>(`/v1/service-details/${encodeURIComponent(name)}`, {
    againMs: () => Math.max(3_000, 100 * memberCount),
  });
  const known = new Map(value?.services.map((one) => [`${one.node} ${one.id}`, one]));
  const explain = ({ id, node }: ListedInstance) => {
    const one = known.get(`${node} ${id}`);
    return one && <Explanation {...one} unconfirmed={value!.unconfirmed} />;
  };
  return (
    <>
      <Instances instances={instances} atFirst={100} explain={explain} />
      {[...(problem ? [problem] : []), ...(value?.problems ?? [])].slice(0, 10).map((text) => (
        <p key={text} class="muted text">
          {text}
        </p>
      ))}
    </>
  );
}

type ExplanationProps = ServiceDetails["services"][number] & Pick<ServiceDetails, "unconfirmed">;

function Explanation({ balancers, checks, files, port, unconfirmed }: ExplanationProps): JSX.Element {
  const routes = [...balancers, ...files];
  return (
    <>
      {checks.map(({ name, output, result, service, state }) => (
        <Fragment key={`${service} ${name}`}>
          <span class={`${state === "down" ? "problem" : "muted"} text details`}>
            {service === "" ? `Check ${name} of the node` : "Check"}:{" "}
            {escapeDisturbing(withoutColours(result)) || state}
          </span>
          {output !== undefined && <Output text={output} />}
        </Fragment>
      ))}
      {routes.map((one) => (
        <span
          key={`${one.member} ${one.balancer} ${one.pool}`}
          class={`${one.isReachable === false || one.state === "missing" ? "problem" : "muted"} text details`}
        >
          {files.includes(one) ? describeFile(one) : describeBalancer(one)}
        </span>
      ))}
      {port !== 0 && routes.length === 0 && (
        <span class="muted text details">{capitalize(describeNoRoute(unconfirmed))}</span>
      )}
    </>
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
  /** Returns further lines about an instance. */
  readonly explain?: (instance: ListedInstance) => JSX.Element | undefined;
}

export function Instances({ atFirst, explain, instances, isOfMember }: InstancesProps): JSX.Element {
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
            {explain?.(one)}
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
    stateRemarks[why] ?? (!serving && `No requests${reason && `: ${reason}`}`),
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

function Availability({ service: { available, instances, serving } }: { readonly service: Service }): JSX.Element {
  if (instances.length === 0) return <StateMark state="failed" label="Unavailable" />;
  if (available > 0 && serving === 0) return <StateMark state="failed" label="No requests: weight 0" />;
  const state = serving === 0 ? "failed" : available < instances.length ? "suspected" : "alive";
  const label = `${available.toLocaleString("en")} of ${instances.length.toLocaleString("en")} available`;
  const [worst] = siteRemarks(instances, Date.now());
  if (worst === undefined || worst.kind === "works" || serving === 0) return <StateMark state={state} label={label} />;
  return <StateMark state={siteMarks[worst.kind].state} label={`${siteMarks[worst.kind].label} · ${label}`} />;
}
