/** Finds out without a reload whether HAProxy still cannot open an address. */

import { connect, createServer } from "node:net";
import { opened } from "../../checks/probes.ts";
import type { ConfigText } from "./config-text.ts";

const connectMsMax = 1_000;

/** Whether an address that only `wanted` binds is in use, or not one of this machine. Other forms count as free. */
export async function hasBlockedBind(wanted: ConfigText, loaded: ConfigText): Promise<boolean> {
  const open = bindsOf(loaded);
  const added = bindsOf(wanted).filter((address) => !open.includes(address));
  return (await Promise.all(added.map(isBlocked))).includes(true);
}

function bindsOf({ rest }: ConfigText): string[] {
  return [...rest.matchAll(/^[ \t]*bind[ \t]+(\S+)/gm)].flatMap(([, list = ""]) => list.split(","));
}

async function isBlocked(address: string): Promise<boolean> {
  const [, given, digits] = /^\[?([\da-f.:]*|\*)\]?:(\d{1,5})$/i.exec(address) ?? [];
  if (given === undefined || Number(digits) > 65_535) return false;
  const place = { host: given === "" || given === "*" ? "0.0.0.0" : given, port: Number(digits) };
  const code = await new Promise<string | undefined>((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen(place, () => server.close(() => resolve(undefined)));
  });
  // HAProxy may open a low port that the agent's user may not.
  if (code === "EACCES") return opened(connect(place), "connect", connectMsMax, () => true).catch(() => false);
  return code === "EADDRINUSE" || code === "EADDRNOTAVAIL";
}
