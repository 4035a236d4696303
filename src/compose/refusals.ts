/** The checks that can refuse a deploy before it changes any container. */

import { findFreeRange } from "../platform/host-ports.ts";
import { hasVersionInTag } from "./config.ts";
import { repositoryOf } from "./container.ts";
import { refuseDataLeftBehind, refuseEmptyHome } from "./data-paths.ts";
import type { Image } from "./docker.ts";
import { refuseHazard } from "./hazard.ts";
import { describeLosses, describeOrphanedVolumes } from "./losses.ts";
import { refuseIfStartedDifferently } from "./origin.ts";
import { refuseForeignLabels, refuseSharedPorts } from "./other-sites.ts";
import { whyCannotRunTwice } from "./plan.ts";
import type { Project } from "./project.ts";
import { findBehindProxy, findUnreachableContainer, runsProxy } from "./proxies.ts";
import { refuseUnsetVariables, refuseVariablesOfShell } from "./variables.ts";

export const networkRemedy = 'Run "docker compose up -d" at a quiet time, and deploy again';

export async function checkBeforePull(project: Project): Promise<void> {
  await refuseIfStartedDifferently(project);
  await refuseUnsetVariables(project);
  await refuseVariablesOfShell(project);
  await refuseDataLeftBehind(project);
  await refuseEmptyHome(project);
  for (const hazard of describeOrphanedVolumes(project)) refuseHazard(project, hazard);
  refuseUnsupportedProject(project);
  await refuseOldCode(project);
  if (project.profileProblem) refuseHazard(project, project.profileProblem, { isOld: true });
  for (const loss of new Set(describeLosses(project))) project.script.say(`Warning: ${loss}.`);
}

/** Checks what depends on the new images. `images` has them by their names in the Compose file. */
export function checkAfterPull(project: Project, images: ReadonlyMap<string, Image>): void {
  const { config, plan } = project;
  for (const composeService of new Set([...plan.versioned, ...plan.followers])) {
    const { image } = config.services[composeService]!;
    if (image === "") continue;
    const found = images.get(image);
    refuseForeignLabels(project, composeService, found?.labels ?? {});
    if (!plan.own.has(composeService)) continue;
    refuseFixedImage(project, composeService, found);
    refuseSharedPorts(project, composeService, found?.labels ?? {});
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

async function refuseOldCode(project: Project): Promise<void> {
  const { config, containers, docker, plan, script, startsFirst } = project;
  // The advice is to give a Compose service the version. If the deployed service is a proxy in front of it,
  // `refuseUnsupportedProject` would then refuse a start-first deploy. So the advice must mention that too.
  const inPlace = startsFirst && plan.old.some(runsProxy) ? `, and take ${script.service} out of start_first` : "";
  for (const composeService of plan.leftBehind) {
    const { build, image } = config.services[composeService]!;
    const hasContainer = containers.some((one) => one.composeService === composeService);
    const isFirstBuild = build && !hasContainer && !(await docker.findImage(image));
    if (isFirstBuild) continue;
    const cause = build ? "a Dockerfile of its own" : `the fixed image ${image}`;
    refuseHazard(
      project,
      `${composeService} would keep its old code, because it has ${cause}. If it runs the code of ${script.service}, give it image: ${repositoryOf(image)}:\${VERSION}${inPlace}. If it must stay, as a database must, give it the label serf.versioned: "false"`,
      { isOld: true },
    );
  }
}

/**
 * Refuses an image whose name ignores the version. The tag "latest" is meant to move, so it passes unless the pull has
 * brought the image of the previous version again.
 */
function refuseFixedImage(project: Project, composeService: string, pulled: Image | undefined): void {
  const { config, envFile, plan, version } = project;
  const getsNewCode = (name: string) => {
    const { build, image } = config.services[name]!;
    return Boolean(build) || image.endsWith(`:${version}`) || hasVersionInTag(project, name);
  };
  // If the label is on a proxy, the code is in a Compose service behind it.
  const backends = plan.dependencies.filter((name) => plan.versioned.includes(name) && !plan.migrations.includes(name));
  if (
    !plan.ignoresVersion ||
    findBehindProxy(project).length > 0 ||
    [...plan.own.keys(), ...backends].some(getsNewCode)
  )
    return;
  const { image } = config.services[composeService]!;
  const isLatest = !/:[^/]*$/.test(image.replace(/:latest$/, ""));
  const isUnchanged =
    (envFile.version ?? version) !== version && plan.old.some(({ imageId }) => imageId === pulled?.id);
  if (isLatest && !isUnchanged) return;
  refuseHazard(
    project,
    `${composeService} gets the same image ${image} in each version, so ${version} would be only a name. Write \${VERSION} as the image's tag. If you mean to keep the image, add environment: { VERSION: "\${VERSION}" }`,
    { isOld: true },
  );
}
