/** Requests to the Docker of `startEngine`. They cost far less than the command. */

import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";

export async function askDocker(method: string, path: string): Promise<string> {
  const socketPath = process.env["DOCKER_HOST"]!.slice("unix://".length);
  const [response] = await once(request({ socketPath, method, path, agent: false }).end(), "response");
  const body = await text(response);
  if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${body}`);
  return body;
}

/** Resolves to the paths of those whose name contains `name`. */
export async function findByName(kind: "containers" | "networks", name: string): Promise<string[]> {
  const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
  const list = await askDocker("GET", `/${kind}${kind === "containers" ? "/json" : ""}?all=1&filters=${filters}`);
  return JSON.parse(list).map(({ Id }: { Id: string }) => `/${kind}/${Id}`);
}
