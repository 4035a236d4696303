/** The labels of a member as a target of Prometheus. They are the same in files and over HTTP. */

import type { ServiceProvider } from "./instances.ts";

/**
 * Returns all data as `__meta_serf_*`, which relabeling can use and which Prometheus then drops. Only `node` is
 * permanent. Tags cannot set other labels, because their names get a prefix.
 */
export function memberLabels({ name, status, tags }: ServiceProvider): Record<string, string> {
  const meta = Object.entries(tags).map(([tag, value]) => [`__meta_serf_tag_${labelName(tag)}`, value]);
  return { ...Object.fromEntries(meta), __meta_serf_node: name, __meta_serf_status: status, node: name };
}

/** Replaces characters that are not allowed in label names by "_". */
export function labelName(tag: string): string {
  return tag.replace(/[^A-Za-z0-9_]/gu, "_").replace(/^(?=\d)/, "_");
}
