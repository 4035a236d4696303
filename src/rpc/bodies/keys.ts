/** The RPC bodies of the commands that list and change the keys of the cluster. */

import * as v from "valibot";
import type { Read } from "./body-reader.ts";
import { body, int32, text, textMap } from "./fields.ts";

/** The result of a key command. It is sent even after an error, and then lists the failed nodes with their reasons. */
const keyReportRecord = v.object({
  /** The number of nodes that have each key. Only `list-keys` fills it. */
  Keys: v.nullish(v.record(v.string(), int32), () => ({})),
  Messages: textMap,
  NumErr: int32,
  NumNodes: int32,
  NumResp: int32,
});
/** `Unsaved` has the nodes on which a restart undoes the change. Only serf-ts sends that field. */
const keyChangeRecord = v.object({ ...keyReportRecord.entries, Unsaved: v.nullish(v.array(v.string())) });
/** `PrimaryKeys` is the number of nodes that encrypt with each key. Only serf-ts sends that field. */
const keyListRecord = v.object({
  ...keyReportRecord.entries,
  PrimaryKeys: v.nullish(v.record(v.string(), int32), () => ({})),
});

export const keyChange = { request: body(v.object({ Key: text })), response: body(keyChangeRecord) };
export const listKeys = { response: body(keyListRecord) };

export type KeyReportRecord = Read<typeof keyChange.response> & Partial<Read<typeof listKeys.response>>;
