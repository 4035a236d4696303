import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Connection } from "./connection.ts";
import { Field } from "./field.tsx";
import { ServiceTable, useServices } from "./service-table.tsx";

const rowsAtFirst = 30;
/** The search field is shown only if there are at least this many services. */
const searchedMin = 10;

/** All services, those in trouble first. */
export function ServicesPage({ connection }: { readonly connection: Connection }): JSX.Element {
  const all = useServices(connection);
  const [text, setText] = useState("");
  const wanted = text.trim().toLowerCase();
  const services = all.filter(
    ({ instances, name }) => name.includes(wanted) || instances.some(({ url }) => url?.toLowerCase().includes(wanted)),
  );
  return (
    <div class="send">
      <h1 class="hidden">Services</h1>
      {all.length === 0 && <NoService name="a service" />}
      {all.length >= searchedMin && <Field label="Search" hint="a name or a URL" value={text} set={setText} />}
      {all.length > 0 && <ServiceTable services={services} atFirst={rowsAtFirst} />}
    </div>
  );
}

export function NoService({ name }: { readonly name: string }): JSX.Element {
  return (
    <p class="notice text">
      No member provides {name}. Declare one with <code>serf agent -service api:9000</code>.
    </p>
  );
}
