import { healthTag, isCutOff, serviceNamesIn, serviceTag, unreachableTag } from "../../base/cluster/services.ts";
import type { Tags } from "./member.ts";
import { checkTags, encodedTagsBytesMax, encodeTags } from "./tags.ts";

/** The tags of this node: those that were set, plus marker tags while no member can connect to the node. */
export class LocalTags {
  /** The tags that were set. */
  own: Tags;
  private readonly protocolVersion: number;
  private readonly isUnreachable: () => boolean;

  /** Throws TAGS_TOO_LARGE. */
  constructor(options: { readonly tags: Tags; readonly protocolVersion: number }, isUnreachable: () => boolean) {
    this.own = checkTags(options.tags, options.protocolVersion);
    this.protocolVersion = options.protocolVersion;
    this.isUnreachable = isUnreachable;
  }

  /** Throws TAGS_TOO_LARGE. */
  set(tags: Tags): void {
    this.own = checkTags(isCutOff({ tags }) ? this.withoutMarks(tags) : tags, this.protocolVersion);
  }

  /**
   * The tags that members see. An unreachable node adds `serf.unreachable`, plus `check=down` for other tools. If
   * these markers do not fit, the node's service tags are left out.
   */
  get announced(): Tags {
    const { own, protocolVersion } = this;
    if (!this.isUnreachable()) return own;
    const serviceKeys = serviceNamesIn(own).map((name) => serviceTag(name, 0, "down")[0]);
    const withoutServices = Object.fromEntries(Object.entries(own).filter(([key]) => !serviceKeys.includes(key)));
    const marked = [own, withoutServices].map((kept) => ({ ...kept, [healthTag]: "down", [unreachableTag]: "" }));
    return marked.find((set) => encodeTags(set, protocolVersion).length <= encodedTagsBytesMax) ?? withoutServices;
  }

  encode(): Uint8Array {
    return encodeTags(this.announced, this.protocolVersion);
  }

  /**
   * Removes the markers of an unreachable node. A program may pass the announced tags back to `set`, and the markers
   * must not become permanent then.
   */
  private withoutMarks({ [unreachableTag]: _, [healthTag]: health, ...rest }: Tags): Tags {
    const own = health === "down" ? this.own[healthTag] : health;
    return own === undefined ? rest : { ...rest, [healthTag]: own };
  }
}
