/**
 * The error of plugin commands that `serf plugin` recognizes, with its writer and its reader. RPC carries only the text
 * of an error, and the command also talks to agents of 1.1.0. So the wording must not change.
 */

import { suggestWord } from "../base/text/nearest-word.ts";

/** Returns the error for an unknown plugin instance. It suggests one of `installed` if the names are similar. */
export function describeUnknownInstance(name: string, installed: readonly string[]): string {
  const advice = suggestWord(name, installed, '"serf plugin list" shows all instances');
  return `No plugin instance named "${name}". ${advice}`;
}

/** Whether the message is from `describeUnknownInstance`, and the agent has found no similar name to suggest. */
export function isUnknownInstanceWithoutSuggestion(message: string): boolean {
  return /^No plugin instance named .* shows all instances$/.test(message);
}
