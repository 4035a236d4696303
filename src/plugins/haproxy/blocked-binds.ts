/**
 * While HAProxy waits for an address during a reload, it closes all its ports for two seconds. So after a refused reload,
 * the plugin remembers which addresses were blocked, and looks at them before the next one.
 *
 * It cannot look before the first reload: HAProxy may have an address itself, or open it in a way that the agent cannot.
 */

import { connect, createServer } from "node:net";
import * as v from "valibot";
import { opened } from "../../checks/probes.ts";
import { type NoteFolder, readNote, saveNote } from "../shared/notes.ts";

const connectMsMax = 1_000;
const noteName = "blocked.json";
/** A note holds only for the worker that has refused. Another one may have opened the addresses. */
const noteSchema = v.object({ worker: v.number(), addresses: v.array(v.string()) });

interface Place {
  readonly host: string;
  readonly port: number;
}

/** `wanted` and `loaded` are whole configurations. The note also lasts through restarts of the plugin and the agent. */
export class BlockedBinds {
  private readonly folder: NoteFolder;
  private note: v.InferOutput<typeof noteSchema> | undefined;

  constructor(folder: NoteFolder) {
    this.folder = folder;
  }

  /** The worker has kept its configuration. Returns the likely reason, if there is one. */
  async noteRefusal(worker: number, wanted: string, loaded: string): Promise<string | undefined> {
    const open = bindsOf(loaded).flatMap((address) => placeOf(address) ?? []);
    const added = bindsOf(wanted).filter((address) => !open.some((place) => overlaps(place, placeOf(address))));
    const reasons = await Promise.all(added.map(whyBlocked));
    this.note = { worker, addresses: added.filter((_, index) => reasons[index] !== undefined) };
    await saveNote(this.folder, noteName, this.note);
    return reasons.find((reason) => reason !== undefined);
  }

  /** Returns why a reload would be refused again, or undefined. */
  async find(worker: number, wanted: string): Promise<string | undefined> {
    this.note ??= await readNote(this.folder, noteName, noteSchema);
    if (this.note?.worker !== worker) return undefined;
    const { addresses } = this.note;
    const again = bindsOf(wanted).filter((address) => addresses.includes(address));
    return (await Promise.all(again.map(whyBlocked))).find((reason) => reason !== undefined);
  }
}

function bindsOf(text: string): string[] {
  return [...text.matchAll(/^[ \t]*bind[ \t]+(\S+)/gm)].flatMap(([, list = ""]) => list.split(","));
}

/** Undefined for other forms, such as host names and ranges of ports. They count as free. */
function placeOf(address: string): Place | undefined {
  const [, host, digits] = /^\[?([\da-f.:]*|\*)\]?:(\d{1,5})$/i.exec(address) ?? [];
  if (host === undefined || Number(digits) > 65_535) return undefined;
  return { host: host === "" || host === "*" ? "0.0.0.0" : host, port: Number(digits) };
}

function overlaps(one: Place, other: Place | undefined): boolean {
  if (one.port !== other?.port) return false;
  return one.host === other.host || [one, other].some(({ host }) => host === "0.0.0.0" || host === "::");
}

async function whyBlocked(address: string): Promise<string | undefined> {
  const place = placeOf(address);
  if (place === undefined) return undefined;
  const code = await new Promise<string | undefined>((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen(place, () => server.close(() => resolve(undefined)));
  });
  if (code === "EADDRNOTAVAIL") return `it cannot open ${address}, because this machine does not have that address`;
  // HAProxy may open a low port that the agent's user may not.
  const answers = () => opened(connect(place), "connect", connectMsMax, () => true).catch(() => false);
  const isInUse = code === "EADDRINUSE" || (code === "EACCES" && (await answers()));
  return isInUse ? `it cannot open ${address}, because that port is in use` : undefined;
}
