import { readFileSync } from "node:fs";
import { type Endpoint, parseEndpoint } from "../../base/address.ts";
import { SerfError } from "../../base/errors.ts";
import { isLoopback } from "../../host/network/advertised-address.ts";

/** The options that decide who can reach the server, and how it is protected. */
export interface Exposure {
  /** "127.0.0.1:7380" */
  readonly listen: string;
  readonly token: string;
  readonly hasTls: boolean;
}

/**
 * Returns the endpoint to listen on. An address that other machines can reach needs a token, and TLS to protect that
 * token. Throws INVALID_OPTION.
 */
export function checkExposure({ hasTls, listen, token }: Exposure): Endpoint {
  const endpoint = parseEndpoint(listen);
  if (endpoint === undefined)
    throw new SerfError(
      "INVALID_OPTION",
      `Cannot listen on "${listen}": use an IP address and a port, such as 127.0.0.1:7380.`,
    );
  if (token !== "" && !/^\P{Cc}+$/u.test(token.trim()))
    throw new SerfError("INVALID_OPTION", "The token is blank or has control characters. Use one line of text.");
  if (isLoopback(endpoint.address)) return endpoint;
  const missing = [...(token === "" ? ["a token"] : []), ...(hasTls ? [] : ["a TLS certificate with its key"])];
  if (missing.length === 0) return endpoint;
  throw new SerfError(
    "INVALID_OPTION",
    `Refusing to listen on ${listen}, which other machines can reach, without a token and TLS. Set ${missing.join(" and ")}, or use 127.0.0.1.`,
  );
}

/** Parses the URL at which a reverse proxy serves the dashboard, and adds a final slash. Throws INVALID_OPTION. */
export function readPublicUrl(text: string): URL | undefined {
  if (text === "") return undefined;
  if (/^https?:\/\/[^/?#@]+(\/[\w.~%-]+)*\/?$/i.test(text) && URL.canParse(text))
    return new URL(text.endsWith("/") ? text : `${text}/`);
  throw new SerfError("INVALID_OPTION", `Invalid public URL "${text}": use one such as https://ops.example.com/serf/.`);
}

/** Reads the files of a certificate and its key, in PEM. Undefined without files. */
export function readTls(
  certFile: string,
  keyFile: string,
): { readonly cert: string; readonly key: string } | undefined {
  if (certFile === "") return undefined;
  return { cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") };
}
