/** The labels of a member or an instance as a target of Prometheus. They are the same in files and over HTTP. */

import type { ListedInstance } from "../base/cluster/service-instance.ts";
import { balancerTag, listTag } from "../base/cluster/services.ts";
import type { ServiceProvider } from "./instances.ts";

/**
 * Returns all data as `__meta_serf_*`, which relabeling can use and which Prometheus then drops. Only `node` is
 * permanent. Tags cannot set other labels, because their names get a prefix.
 */
export function memberLabels({ name, status, tags }: ServiceProvider): Record<string, string> {
  // Omits two tags that change with each instance or pool. As labels, they would start a new time series each time.
  const { [listTag]: _, [balancerTag]: __, ...lasting } = tags;
  return { ...tagLabels("__meta_serf_tag_", lasting), __meta_serf_node: name, __meta_serf_status: status, node: name };
}

/** Returns the labels that an instance has besides those of its member. */
export function instanceLabels({ id, tags }: ListedInstance): Record<string, string> {
  return { __meta_serf_service_id: id, ...tagLabels("__meta_serf_service_tag_", tags) };
}

function tagLabels(prefix: string, tags: ServiceProvider["tags"]): Record<string, string> {
  return Object.fromEntries(Object.entries(tags).map(([tag, value]) => [prefix + labelName(tag), value]));
}

/** Replaces characters that are not allowed in label names by "_". */
export function labelName(tag: string): string {
  return tag.replace(/[^A-Za-z0-9_]/gu, "_").replace(/^(?=\d)/, "_");
}
