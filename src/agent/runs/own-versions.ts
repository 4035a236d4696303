/** The versions of this node's services, as deploys read and set them. */

import { serviceNamesIn, unknownVersion } from "../../base/services.ts";
import type { Serf } from "../../serf/serf.ts";
import { judgedOf, versionsIn } from "../../services/deployed.ts";
import { isAvailable } from "../../services/instances.ts";
import { declaredIn, withDeployed } from "../../services/sources.ts";
import type { OwnTags } from "../services/own-tags.ts";

export class OwnVersions {
  private readonly tags: OwnTags;
  private readonly serf: Serf;

  constructor(tags: OwnTags, serf: Serf) {
    this.tags = tags;
    this.serf = serf;
  }

  /** Returns the reason to refuse a deploy. A node without an instance can get its first. */
  findLack(service: string, needsChecks: boolean): string | undefined {
    const own = this.tags.instances.of(service);
    if (own.length === 0 && serviceNamesIn(this.serf.localMember.tags).includes(service))
      return `${service} is only a tag here. Declare it, such as with -service ${service}:PORT/health`;
    return needsChecks && own.some(({ verdict }) => verdict === "unchecked")
      ? `${service} has no check to wait for. Declare one, such as ${service}:PORT/health, or use -wait-healthy=false`
      : undefined;
  }

  /** The last version that is known to have run, or "". */
  lastKnown(service: string): string {
    const [shown = unknownVersion, other] = versionsIn(this.tags.instances.of(service));
    if (shown !== unknownVersion && other === undefined) return shown;
    return this.tags.deployed.find((one) => one.service === service)?.version ?? "";
  }

  isHealthyWith(service: string, version: string): boolean {
    const instances = this.tags.instances.of(service);
    const isHealthy = judgedOf(instances).every(({ verdict }) => isAvailable({ health: verdict }));
    return `${versionsIn(instances)}` === version && isHealthy;
  }

  /** This method and `confirm` throw STATE_FILE_FAILED or TAGS_TOO_LARGE. */
  doubt(service: string, version = this.lastKnown(service)): void {
    if (version === "" && this.tags.instances.of(service).length === 0) return;
    this.tags.changeInstances((sources) => withDeployed(sources, { service, version, isInDoubt: true, overrides: [] }));
  }

  confirm(service: string, version: string): void {
    this.tags.changeInstances((sources) => {
      const overrides = versionsIn(declaredIn(sources).filter((one) => one.service === service));
      return withDeployed(sources, { service, version, isInDoubt: false, overrides });
    });
  }
}
