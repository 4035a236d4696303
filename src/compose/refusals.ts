/** The checks that can refuse a deploy before it changes any container. */

import { listAbridged } from "../base/text/abridge.ts";
import { findFreeRange, findOverlapping } from "../platform/host-ports.ts";
import { servicesInLabels } from "./config.ts";
import { refuseEmptyDataMounts, warnOfEmptyHome } from "./data-paths.ts";
import type { Image } from "./docker.ts";
import { describeLosses } from "./losses.ts";
import { refuseIfStartedDifferently } from "./origin.ts";
import { whyCannotRunTwice } from "./plan.ts";
import type { Project } from "./project.ts";
import { findBehindProxy, findUnreachableContainer, runsProxy } from "./proxies.ts";

export const networkRemedy = 'Run "docker compose up -d" at a quiet time, and deploy again';

export async function checkBeforePull(project: Project): Promise<void> {
  await refuseIfStartedDifferently(project);
  await refuseEmptyDataMounts(project);
  refuseUnsupportedProject(project);
  warnOfRisks(project);
  await warnOfEmptyHome(project);
}

/**
 * Checks what depends on the labels of the new images. `findImage` is called with the names in the Compose file, and
 * can answer from what the pull has already read.
 */
export async function checkAfterPull(project: Project, findImage: (name: string) => Promise<Image | undefined>) {
  const { config, plan, script, takenPorts } = project;
  for (const composeService of plan.own.keys()) {
    const { image, labels, ports } = config.services[composeService]!;
    const services = servicesInLabels({ ...(await findImage(image))?.labels, ...labels });
    const own = ports
      .filter(({ target }) => services.some(({ port }) => port === target))
      .map((one) => ({
        site: services[0]!.name,
        address: String(one["host_ip"] ?? ""),
        ports: `${one.published ?? ""}`,
      }));
    const others = findOverlapping(takenPorts, own);
    if (others.length > 0)
      script.say(
        `Warning: the host ports of ${script.service} overlap with those of ${listAbridged(others, 5)}, so a power cut can send one site's visitors to another. Write the free range ${findFreeRange(takenPorts)} in its ports, and deploy with -force.`,
      );
  }
}

function refuseUnsupportedProject(project: Project): void {
  const { config, plan, script, startsFirst } = project;
  const inPlace = `Or take ${script.service} out of start_first`;
  for (const [composeService, count] of plan.own) {
    if (count === 0)
      throw new Error(`${composeService} has the scale 0 in the Compose file, so no container would run`);
    const why = startsFirst
      ? whyCannotRunTwice(config.services[composeService]!, findFreeRange(project.takenPorts))
      : undefined;
    if (why !== undefined) throw new Error(`${composeService} cannot run twice, because it ${why}. ${inPlace}`);
    if (startsFirst && config.services[composeService]!["pre_start"] && plan.old.length > 0)
      throw new Error(
        `Compose skips the pre_start of ${composeService} while an old container runs. Make it a service, and depend on that with service_completed_successfully. ${inPlace}`,
      );
  }
  const [behindProxy] = startsFirst ? findBehindProxy(project) : [];
  const proxy = [...plan.own.keys()].join(", ");
  if (behindProxy)
    throw new Error(
      `${behindProxy} gets the version behind ${proxy}, so it would be replaced without a check. Move the label serf.service to ${behindProxy}, and publish its port. Visitors still need ${proxy}, so let that keep the public port, or give it back. ${inPlace}`,
    );
  const unreachable = findUnreachableContainer(project);
  if (unreachable)
    throw new Error(
      `the networks of the Compose file have changed, so the new containers would not reach ${unreachable.name}. ${networkRemedy}`,
    );
}

function warnOfRisks(project: Project): void {
  const { config, plan, script, startsFirst, version } = project;
  const hasTag = [...plan.own.keys()].some((composeService) =>
    config.services[composeService]!.image.endsWith(`:${version}`),
  );
  if (plan.ignoresVersion && !hasTag && findBehindProxy(project).length === 0)
    script.say(
      `Warning: the Compose file does not use \${VERSION} for ${script.service}, so ${version} is only a name.`,
    );
  // The warning below advises giving a Compose service the version. If the deployed service is a proxy in front of it,
  // `refuseUnsupportedProject` would then refuse a start-first deploy. So the advice must mention that too.
  const inPlace = startsFirst && plan.old.some(runsProxy) ? `, and take ${script.service} out of start_first` : "";
  for (const composeService of plan.notRebuilt)
    script.say(
      `Warning: ${composeService} is not built again, because it has a Dockerfile of its own, as a database can. If it runs the code of ${script.service}, give it image: ${config.name}-${composeService}:\${VERSION}${inPlace}.`,
    );
  for (const loss of new Set(describeLosses(project))) script.say(`Warning: ${loss}.`);
}
