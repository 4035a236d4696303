import { base64Decode } from "../bytes.ts";
import { serfErrors } from "./serf-errors.ts";

/**
 * Decodes base64 like Go's `encoding/base64`, which skips line breaks. `problem` has the error text of Go. Its offset is
 * that of the first character outside the alphabet, or else that of the incomplete group of four.
 */
export function goBase64Decode(text: string): { readonly bytes: Uint8Array } | { readonly problem: string } {
  const unbroken = text.replace(/[\r\n]/g, "");
  const bytes = base64Decode(unbroken);
  if (bytes !== undefined) return { bytes };
  const at = /[^A-Za-z0-9+/\r\n]/.exec(text)?.index ?? text.length - (unbroken.length % 4);
  return { problem: `${serfErrors.illegalBase64} at input byte ${at}` };
}
