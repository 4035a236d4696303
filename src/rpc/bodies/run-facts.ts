/**
 * The facts of a run that a target keeps for its caller. They have one form in requests, in records and on the disk.
 * All are optional, because 1.1.0 neither sends nor forwards them. No signature covers them.
 */

import * as v from "valibot";
import { flag, text } from "./fields.ts";

/** The most names in one list. Each target gets each list, so longer lists would make a large run's traffic quadratic. */
export const namedTargetsMax = 32;

function cutText(lengthMax: number) {
  return v.pipe(
    text,
    v.transform((value) => value.slice(0, lengthMax)),
  );
}

const word = cutText(32);
const name = cutText(256);
const sentence = cutText(512);
const names = v.pipe(v.array(name), v.maxLength(namedTargetsMax));

export const callerFacts = v.object({ From: name, Signer: name, User: name });
export const checkFacts = v.object({ Output: v.exactOptional(sentence), Result: sentence });

/** A `RunCause`. */
export const causeFacts = v.object({
  By: v.exactOptional(callerFacts),
  Check: v.exactOptional(checkFacts),
  Code: word,
});

/** Whom a run is for. `Nodes` names all targets, or is absent if there are too many. */
export const scopeFacts = v.object({ Filtered: flag, Nodes: v.exactOptional(names) });

/** How the caller saw the whole run end. If `NotOk` is not full, all other targets were ok. */
export const endingFacts = v.object({
  NotOk: v.pipe(v.array(v.object({ Code: word, Node: name, Status: word })), v.maxLength(namedTargetsMax)),
  Problem: v.exactOptional(v.object({ Code: word, Fault: v.exactOptional(sentence), Nodes: v.exactOptional(names) })),
});
