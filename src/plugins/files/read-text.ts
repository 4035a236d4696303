import { createReadStream } from "node:fs";
import { decodeText } from "../../base/text/text-encoding.ts";

const bytesMax = 16 * 1024 * 1024;

/** Reads a text file. Rejects if the file cannot be read, is neither UTF-8 nor UTF-16, or is too large. */
export async function readText(path: string): Promise<string> {
  const chunks: Uint8Array[] = [];
  // Read one byte more than allowed, to detect a file that is too large. A device file can be endless.
  for await (const chunk of createReadStream(path, { end: bytesMax })) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  const read = bytes.length > bytesMax ? { problem: "the file has more than 16 MiB" } : decodeText(bytes);
  if ("problem" in read) throw new Error(`${path}: ${read.problem}`);
  return read.text;
}
