/**
 * Reads a container's Docker labels. Labels can come from an untrusted image, so no label can choose a command, a file
 * or the host that a check connects to. The agent refuses requests for `serf.url` that lead to a local address.
 */

import { isIP } from "node:net";
import type { ServiceOptions } from "../../../base/cluster/service-instance.ts";
import { readUrl } from "../../../platform/site-url.ts";
import { isLocalAddress } from "../../../services/instance-list.ts";
import { weightMax } from "../../../services/instances.ts";
import { readDeclaration, readService } from "../../../services/own/declaration.ts";

type Labels = Readonly<Record<string, string>>;

/**
 * The failed checks in a row after which an instance is down. One is not enough: a restart of Docker with live-restore
 * interrupts published ports for a moment.
 */
const fall = 2;

/** Returns the `serf.*` Docker labels that are not empty. So an empty value cancels a label from the image. */
function ownLabels(labels: Labels) {
  // Only a Compose deploy reads serf.versioned.
  return Object.entries(labels).filter(
    ([key, value]) => key.startsWith("serf.") && key !== "serf.versioned" && value !== "",
  );
}

/** Whether a container has `serf.*` labels. False for one-off tasks of `docker compose run`, which inherit labels. */
export function isLabelled(labels: Labels): boolean {
  return ownLabels(labels).length > 0 && labels["com.docker.compose.oneoff"] !== "True";
}

interface DeclaredServices {
  readonly services: ServiceOptions[];
  readonly problems: string[];
  /** The one of `problems` that concerns the label `serf.url`. A deploy reports it, because it then checks no URL. */
  readonly urlProblem?: string | undefined;
}

/** Returns the services that the labels declare. `port` is the port inside the container, or 0 if there is none. */
export function readLabels(labels: Labels): DeclaredServices {
  const own = ownLabels(labels);
  const weight = labels["serf.weight"];
  if (weight && !(/^\d+$/.test(weight) && Number(weight) <= weightMax))
    return { services: [], problems: [`invalid label serf.weight: use a whole number from 0 to ${weightMax}`] };
  const host = labels["serf.check.host"]?.trim();
  const tags = own.flatMap(([key, value]) => (/^serf\.tag\../.test(key) ? [[key.slice(9), value]] : []));
  const url = labels["serf.url"] ? readUrlLabel(labels["serf.url"]) : undefined;
  const shared = {
    tags: Object.fromEntries(tags),
    ...(weight && { weight: Number(weight) }),
    ...(url && "value" in url && { url: url.value }),
  };
  const services: ServiceOptions[] = [];
  const urlProblem = url && "problem" in url ? `invalid label serf.url: ${url.problem}` : undefined;
  const problems = urlProblem === undefined ? [] : [urlProblem];
  for (const [key, value] of own) {
    if (/^serf\.service($|\.)/.test(key)) {
      const read = readServiceLabel(value);
      if ("problem" in read) problems.push(`invalid label ${key}=${value.slice(0, 80)}: ${read.problem}`);
      else {
        const { service: name, port, check } = read.value;
        const http = check && { http: check.http, ...(host && { host }) };
        services.push({ name, port, ...(port !== 0 && { check: { fall, ...http } }), ...shared });
      }
    } else if (!/^serf\.(url$|weight$|network$|check\.host$|tag\..)/.test(key))
      problems.push(
        `unknown label ${key}: use serf.service, serf.url, serf.weight, serf.tag.KEY, serf.network or serf.check.host`,
      );
  }
  return { services, problems, urlProblem };
}

/** Parses `serf.url`. Refuses a local address: the agent would not request it, and the site would count as down. */
function readUrlLabel(value: string): ReturnType<typeof readUrl> {
  const read = readUrl(value);
  const host = "value" in read ? new URL(read.value).hostname.replace(/^\[|\]$/g, "") : "";
  const isLocal = /(^|\.)localhost$/.test(host) || (isIP(host) !== 0 && isLocalAddress(host));
  return isLocal
    ? { problem: "use the site's domain or the machine's address, and no loopback or link-local one" }
    : read;
}

function readServiceLabel(value: string): ReturnType<typeof readService> {
  if (/^[\w-]+$/.test(value)) return readDeclaration({ name: value }, { needsPort: false });
  return /^[^{:]*:\d+(\/\S*)?$/.test(value) ? readService(value) : { problem: "use NAME:PORT/PATH or NAME:PORT" };
}
