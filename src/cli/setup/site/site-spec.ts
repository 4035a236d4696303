/** Checks the arguments of `serf site add`, and turns them into the site's Compose file and its pool. Pure. */

import { isServiceName, isVersion } from "../../../base/cluster/services.ts";
import type { Checked } from "../../../base/options/options.ts";
import { hostAddressInPorts } from "../../../compose/host-address.ts";
import { readUrl } from "../../../platform/site-url.ts";
import { readService } from "../../../services/own/declaration.ts";

export interface Site {
  readonly name: string;
  /** The port inside the container. */
  readonly port: number;
  readonly healthPath: string;
  readonly host: string;
  readonly url: string;
  /** The image without its tag. */
  readonly repository: string;
  readonly version: string;
}

// These values go into commands and files of other programs. So none can begin with a dash, or have a `$` or a space.
const servicePattern = /^([^:]+):(\d{1,5})(\/[\w./~%?=&+-]*)$/;
const hostPattern = /^(?=.{1,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{1,62}$/;
const imagePattern = /^((?:[A-Za-z0-9][\w.-]*(?::\d+)?\/)?[a-z0-9][a-z0-9._/-]*):(\w[\w.-]{0,127})$/;

export function parseSite(service: string, givenHost: string, image: string): Checked<Site> {
  const [, givenName = "", port = "", healthPath = ""] = servicePattern.exec(service) ?? [];
  const name = givenName.toLowerCase();
  if (!isServiceName(name))
    return { problem: "give the site's name, its port and the path of its health check, such as web:8000/health." };
  const host = givenHost.toLowerCase();
  if (!hostPattern.test(host)) return { problem: "give the site's domain without https://, such as shop.example." };
  if (image.includes("@")) return { problem: "give the image by its tag. A digest cannot be a version." };
  const [, repository = "", version = ""] = imagePattern.exec(image) ?? [];
  if (!isVersion(version))
    return { problem: "give the image with its version as the tag, such as registry.example/shop:1.0." };
  const url = `https://${host}${healthPath}`;
  for (const checked of [readService(service), readUrl(url)])
    if ("problem" in checked) return { problem: `invalid site: ${checked.problem}.` };
  return { value: { name, port: Number(port), healthPath, host, url, repository, version } };
}

/** Returns the registry for `docker login`, by Docker's rule. Undefined means Docker Hub. */
export function registryOf({ repository }: Site): string | undefined {
  const [first = "", ...others] = repository.split("/");
  return others.length > 0 && /[.:A-Z]|^localhost$/.test(first) ? first : undefined;
}

/** Each value is a JSON string, which is valid YAML, and which no character can turn into anything but text. */
export function renderComposeFile(site: Site, hostPorts: string): string {
  const quote = JSON.stringify;
  return `services:
  web:
    image: ${quote(`${site.repository}:\${VERSION}`)}
    restart: always
    env_file: .env
    ports: [${quote(`${hostAddressInPorts}:${hostPorts}:${site.port}`)}]
    logging: { driver: local }
    labels:
      serf.service: ${quote(`${site.name}:${site.port}${site.healthPath}`)}
      serf.url: ${quote(site.url)}
`;
}

export function certificatePath(name: string, file: "fullchain.pem" | "privkey.pem"): string {
  return `/etc/letsencrypt/live/${name}/${file}`;
}

/** Returns the pool of a further site. The package has the pool of `web`, which takes the requests for all other hosts. */
export function describePool(site: Site): object {
  return {
    service: site.name,
    host: site.host,
    bind: "*:443",
    redirect_from: "*:80",
    certificate: certificatePath(site.name, "fullchain.pem"),
    certificate_key: certificatePath(site.name, "privkey.pem"),
  };
}
