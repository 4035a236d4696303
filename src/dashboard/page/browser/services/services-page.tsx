import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { registerCommand } from "../../command-line.ts";
import { searchTextOf } from "../../shown-service.ts";
import { type AgentInfo, isHashiCorp } from "../api.ts";
import type { Connection } from "../connection.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { Field } from "../parts/field.tsx";
import { linkTo } from "../place.ts";
import { useOpenDeploys } from "../runs/run-entries.tsx";
import { ServiceTable, useServices } from "./service-table.tsx";

const rowsAtFirst = 30;
/** The search field is shown only if there are at least this many services. */
const servicesForSearchMin = 10;

/** All services, those in trouble first. */
export function ServicesPage({ connection }: { readonly connection: Connection }): JSX.Element {
  const all = useServices(connection);
  const deploys = useOpenDeploys(connection.view.members);
  const [text, setText] = useState("");
  const wanted = text.trim().toLowerCase();
  const services = wanted === "" ? all : all.filter((service) => searchTextOf(service).includes(wanted));
  return (
    <div class="send">
      <h1 class="hidden">Services</h1>
      {all.length === 0 && <NoService name="a service" agent={connection.agent} />}
      {all.length >= servicesForSearchMin && (
        <Field label="Search" hint="a name, a URL, a status or a version" value={text} set={setText} />
      )}
      {all.length > 0 && <ServiceTable services={services} deploys={deploys} atFirst={rowsAtFirst} />}
      <a href={linkTo(["balancers"])}>Show the load balancers</a>
    </div>
  );
}

export function NoService({
  agent,
  name,
}: {
  readonly name: string;
  readonly agent: AgentInfo | undefined;
}): JSX.Element {
  return (
    <div class="send notice prose">
      <p class="text">No member provides {name}. To declare a service, run this on the agent's machine:</p>
      <CommandLine text={registerCommand(agent?.rpcAddress ?? "", isHashiCorp(agent))} />
    </div>
  );
}
