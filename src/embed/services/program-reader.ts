import { programReader, type Reader, type RouteQuestion } from "../../services/readers/routes.ts";
import type { ServiceClient } from "./service-client.ts";

/** A program is a reader of the services for which it has called `service`. See `OwnReaders.find`. */
export async function findProgramReader(clients: ReadonlyMap<string, ServiceClient>, question: RouteQuestion) {
  const { draining, endpoints, services } = question;
  const asked = [...clients].filter(([name]) => services.length === 0 || services.includes(name.toLowerCase()));
  if (asked.length === 0) return undefined;
  return async (): Promise<Reader[]> => {
    const routes = asked.flatMap(([, client]) => client.routesTo(endpoints, draining));
    return [{ name: programReader, state: "known", problem: "", routes }];
  };
}
