import { parseJson } from "../../base/text/json-problem.ts";
import { readTextFile } from "./read-file.ts";

/**
 * Returns the value in a JSON file or, if the content is invalid, the problem and its position. Throws the system's
 * error if the file cannot be read.
 */
export function readJsonFile(path: string, bytesMax?: number): ReturnType<typeof parseJson> {
  const read = readTextFile(path, bytesMax);
  return "problem" in read ? read : parseJson(read.text);
}
