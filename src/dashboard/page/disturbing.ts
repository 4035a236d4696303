import { escapeUnprintable } from "../../base/unprintable.ts";

/** Control and direction characters, except line feed and tab. */
export const disturbing = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029]/gu;

/** Shows them as the agent's log does, such as `\x1b` and `\u202e`. */
export function escapeDisturbing(text: string): string {
  return text.replace(disturbing, escapeUnprintable);
}

const esc = "\x1b";
const colours = new RegExp(`${esc}\\[[\\d;:]*m`, "g");

export function withoutColours(text: string): string {
  return text.replace(colours, "");
}
