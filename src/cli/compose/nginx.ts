/** An nginx in a container of the project. */

import { messageOf } from "../../base/errors.ts";
import type { Container } from "./container.ts";
import type { Docker } from "./docker.ts";

/** The program of that name in a container can be anything, and may never end. */
const callMsMax = 30_000;

/** Resolves to false if the command finds no nginx to reload. Rejects if nginx would not survive a restart either. */
export async function reloadNginx(docker: Docker, container: Container): Promise<boolean> {
  try {
    await callNginx(docker, container, "-s", "reload");
    return true;
  } catch (error) {
    // A script can have started nginx with another file than the default one.
    const cause = /\[emerg\](?!.*nginx\.conf" failed).*/.exec(messageOf(error))?.[0];
    if (cause === undefined) return false;
    throw new Error(
      `nginx in ${container.name} cannot reload, so the site may be down: ${cause}. Repair and restart it`,
    );
  }
}

/** Asks each container, because neither its image nor its command shows an nginx that a script has started. */
export async function readUpstreams(docker: Docker, containers: readonly Container[]): Promise<Map<string, string[]>> {
  const asked = containers.map(async (one) => [one.id, await listUpstreams(docker, one)] as const);
  return new Map(await Promise.all(asked));
}

/** Resolves to the hosts that get its requests, or to none without nginx. */
async function listUpstreams(docker: Docker, container: Container): Promise<string[]> {
  const dump = await callNginx(docker, container, "-T").catch(() => undefined);
  const text = dump?.stdout.replace(/#.*/g, "") ?? "";
  const find = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name!);
  const groups = find(/\bupstream\s+([\w.-]+)/g);
  const passed = find(/_pass\s+(?:\w+:\/\/)?([\w.-]+)/g).filter((name) => !groups.includes(name));
  return [...passed, ...find(/\bserver\s+([\w.-]+)/g)];
}

function callNginx(docker: Docker, { command, id }: Container, ...args: string[]) {
  const file = /\bnginx (?:.* )?-c ([\w./-]+)/.exec(command.join(" "))?.[1];
  return docker.read(["exec", id, "nginx", ...(file ? ["-c", file] : []), ...args], AbortSignal.timeout(callMsMax));
}
