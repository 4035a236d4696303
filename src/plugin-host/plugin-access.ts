/** Decides who may perform a plugin action. docs/SECURITY.md has the same table. */

import { ownerRefusal, type PluginAccess, type PluginCaller, whyRestricted } from "../agent/rpc/served-agent.ts";
import type { PluginActionName, PluginOptionView } from "../rpc/plugin-actions.ts";

export interface ActionRule {
  /** The client chooses a command, code or a path, or can read secrets. */
  readonly needsOwner: boolean;
  /** It changes the files of the plugins. */
  readonly changes: boolean;
}

export const actionRules: Readonly<Record<PluginActionName, ActionRule>> = {
  list: { needsOwner: false, changes: false },
  search: { needsOwner: false, changes: false },
  // See `withoutTexts`.
  info: { needsOwner: false, changes: false },
  // `serf monitor` shows the same lines.
  logs: { needsOwner: false, changes: false },
  install: { needsOwner: true, changes: true },
  configure: { needsOwner: true, changes: true },
  enable: { needsOwner: false, changes: true },
  disable: { needsOwner: false, changes: true },
  remove: { needsOwner: false, changes: true },
  // Unless the plugin declares its action as `open`.
  call: { needsOwner: true, changes: false },
};

/** Resolves to the message for a client that may not do `what`, such as "plugin install". */
export async function findRefusal(
  what: string,
  rule: ActionRule,
  access: PluginAccess,
  caller: PluginCaller | undefined,
): Promise<string | undefined> {
  if (rule.changes && access === "files")
    return `"${what}" is turned off by plugin_access=files. Change the plugin's file, and send SIGHUP to the agent`;
  const why = rule.needsOwner ? await whyRestricted(access, caller) : undefined;
  return why && ownerRefusal(`use "${what}"`, why);
}

/** Hides configured strings, lists and objects. Commands, URLs and variables often hold passwords. */
export function withoutTexts(options: readonly PluginOptionView[]): readonly PluginOptionView[] {
  const isPlain = ({ type, value }: PluginOptionView) =>
    type === "duration" || !["string", "object"].includes(typeof value);
  return options.map((option) => (isPlain(option) ? option : { ...option, value: "(set)" }));
}
