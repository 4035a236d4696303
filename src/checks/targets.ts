import { mustBe } from "../base/options/options.ts";

export interface CheckedAddress {
  readonly host: string;
  readonly port: number;
}

/** Parses "8443", "10.0.0.1:8443", "[fd00::1]:8443" or "www.example.com:443". A port alone means this machine. */
export function readTarget(text: string): CheckedAddress | { readonly problem: string } {
  const [, bracketed, plain, digits] = /^(?:\[([\da-fA-F:.]+)\]:|([\w.-]+):)?(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  if (digits === undefined || port < 1 || port > 65_535) return mustBe("a port or host:port", JSON.stringify(text));
  return { host: bracketed ?? plain ?? "127.0.0.1", port };
}
