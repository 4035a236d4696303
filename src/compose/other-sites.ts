/** Keeps a deploy away from the requests and the host ports of the machine's other sites. */

import { listAbridged } from "../base/text/abridge.ts";
import { findFreeRange, findOverlapping } from "../platform/host-ports.ts";
import { type Labels, serviceNamesInLabels, servicesInLabels } from "./config.ts";
import { refuseHazard } from "./hazard.ts";
import type { Project } from "./project.ts";

/**
 * Throws if an image's own labels would register another service. Otherwise the right to publish one site's images
 * would be enough to get the requests of every site. A rollback or a restart may only keep what the project's running
 * containers register already.
 */
export function refuseForeignLabels(project: Project, composeService: string, imageLabels: Labels): void {
  const { config, containers, deployStatus, script } = project;
  const { image, labels } = config.services[composeService]!;
  const kept = deployStatus.isRollback || deployStatus.isRestart ? containers.filter((one) => !one.isStopped) : [];
  const allowed = [script.service, ...kept.flatMap((one) => serviceNamesInLabels(one.labels))];
  for (const [key, value] of Object.entries(imageLabels)) {
    const [name] = serviceNamesInLabels({ [key]: value });
    if (name !== undefined && !allowed.includes(name) && !(key in labels))
      throw new Error(
        `the image ${image} has the label ${key}=${value}, so it would get the requests of ${name}. If you want that, give ${composeService} the same label in the Compose file. Otherwise give it the label ${key}: ""`,
      );
  }
}

export function refuseSharedPorts(project: Project, composeService: string, imageLabels: Labels): void {
  const { config, plan, script, takenPorts } = project;
  const { labels, ports } = config.services[composeService]!;
  const services = servicesInLabels({ ...imageLabels, ...labels });
  const wanted = ports
    .filter(({ protocol = "tcp", target }) => protocol === "tcp" && services.some(({ port }) => port === target))
    .map(({ host_ip, published }) => ({
      site: script.service,
      address: `${host_ip ?? ""}`,
      ports: `${published ?? ""}`,
    }));
  const others = findOverlapping(takenPorts, wanted);
  if (others.length === 0) return;
  const present = plan.old.flatMap(({ servicePorts }) => servicePorts);
  refuseHazard(
    project,
    `the host ports of ${script.service} overlap with those of ${listAbridged(others, 5)}, so a power cut could send one site's visitors to another. Write the free range ${findFreeRange(takenPorts)} in the ports of ${composeService}`,
    { isOld: findOverlapping(takenPorts, present).length > 0 },
  );
}
