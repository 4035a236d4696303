/** The versions of this node's services, as deploys read and set them. */

import { serviceNamesIn, unknownVersion } from "../../base/services.ts";
import type { Serf } from "../../serf/serf.ts";
import { type Deployed, judgedOf, versionsIn } from "../../services/deployed.ts";
import { isAvailable } from "../../services/instances.ts";
import { declaredIn, withDeployed } from "../../services/sources.ts";
import type { OwnTags } from "../services/own-tags.ts";
import type { StoredRun } from "./run-records.ts";

type Run = Pick<StoredRun, "deploy" | "name" | "signer">;

export class OwnVersions {
  private readonly tags: OwnTags;
  private readonly serf: Serf;
  private readonly hasSigners: (handler: string) => boolean;

  constructor(tags: OwnTags, serf: Serf, hasSigners: (handler: string) => boolean) {
    this.tags = tags;
    this.serf = serf;
    this.hasSigners = hasSigners;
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
    return this.lastDeploy(service)?.version ?? "";
  }

  /** A version that another handler has set does not count: that one does other work, and may need no signature. */
  isHealthyWith(service: string, version: string, handler: string): boolean {
    if ((this.lastDeploy(service)?.handler ?? handler) !== handler) return false;
    const instances = this.tags.instances.of(service);
    const isHealthy = judgedOf(instances).every(({ verdict }) => isAvailable({ health: verdict }));
    return `${versionsIn(instances)}` === version && isHealthy;
  }

  /** Call it before a script starts, and if its success is taken back. Throws as `confirm` does, if a version stays. */
  doubt(run: Run): void {
    if (this.isProtectedFrom(run)) return;
    const { deploy, name: handler } = run;
    for (const { service } of deploy ? [deploy] : this.tags.deployed.filter((one) => one.handler === handler)) {
      try {
        this.note({ service, version: deploy?.former ?? "", handler, isInDoubt: true });
      } catch (error) {
        // A failed deploy that has filled the disk must not keep out the one that goes back.
        if (!this.lastDeploy(service)?.isInDoubt) throw error;
      }
    }
  }

  /** Returns a remark for the result, or "". Throws STATE_FILE_FAILED or TAGS_TOO_LARGE. */
  confirm(run: Run): string {
    const { deploy, name: handler } = run;
    if (this.isProtectedFrom(run)) return "its version stays, because only a signed deploy can change that";
    if (deploy) this.note({ service: deploy.service, version: deploy.version, handler, isInDoubt: false });
    return "";
  }

  /** If a handler with signers has set a version, a deploy without a signature runs its script, but leaves the version. */
  private isProtectedFrom({ deploy, name, signer }: Run): boolean {
    const last = deploy && this.lastDeploy(deploy.service);
    return last !== undefined && signer === "" && last.handler !== name && this.hasSigners(last.handler);
  }

  private lastDeploy(service: string): Deployed | undefined {
    return this.tags.deployed.find((one) => one.service === service);
  }

  private note(last: Pick<Deployed, "service" | "version" | "handler" | "isInDoubt">): void {
    const isOwn = ({ service }: Pick<Deployed, "service">) => service === last.service;
    const port = this.tags.instances.of(last.service)[0]?.port ?? 0;
    this.tags.changeInstances((sources) => {
      const overrides = versionsIn(declaredIn(sources).filter(isOwn));
      return withDeployed(sources, { ...last, overrides, port, isConfigured: sources.configured.some(isOwn) });
    }, true);
  }
}
