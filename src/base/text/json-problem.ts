/**
 * Describes why a text is not JSON. `JSON.parse` reports the position only in some versions of Node and for some
 * errors. Operators need the position for every error in a configuration file.
 */

import { type JSONVisitor, visit } from "jsonc-parser";

export interface JsonProblem {
  /** The first line is 1. */
  readonly line: number;
  /** In characters. The first column is 1. */
  readonly column: number;
  readonly found: string;
  /** A possible solution, which is appended to the message. */
  readonly hint?: string;
}

/** Returns the value of a JSON text, or the problem: `not JSON at line 2, column 1: unexpected "}"`. */
export function parseJson(text: string): { readonly value: unknown } | { readonly problem: string } {
  const problem = findJsonProblem(text);
  if (problem === undefined) return { value: JSON.parse(text) };
  const { line, column, found, hint = "" } = problem;
  return { problem: `not JSON at line ${line}, column ${column}: ${found}${hint}` };
}

/** Returns the first position that is not valid JSON or is nested too deeply, or undefined if there is none. */
export function findJsonProblem(text: string): JsonProblem | undefined {
  if (isShallowJson(text)) return undefined;
  let offset = text.length;
  const tooDeepAt = walkJson(text, {
    onError: (_code, start) => {
      const end = start + (validStringStart.exec(text.slice(start))?.[0].length ?? 0);
      // If the string is valid up to its closing quote, it is misplaced, so report its start.
      offset = text[end] === '"' ? start : end;
      throw stopWalk;
    },
  });
  if (tooDeepAt !== undefined)
    return { ...toLineAndColumn(text, tooDeepAt), found: `more than ${depthMax} open brackets` };
  return { ...toLineAndColumn(text, offset), ...describeFound(text.codePointAt(offset)) };
}

/** The path of a key: `[key]` in the outermost object, or `[outer, key]` in the object under the key `outer`. */
export type KeyPath = readonly [key: string] | readonly [outer: string, key: string];

/**
 * Finds the first key that repeats an earlier one, in the outermost object or in an object directly inside it.
 * `identify` returns the same string for two keys with the same meaning.
 */
export function findRepeatedKey(
  text: string,
  identify: (path: KeyPath) => string,
): { readonly path: KeyPath; readonly line: number; readonly column: number } | undefined {
  const seen = new Set<string>();
  let repeated: ReturnType<typeof findRepeatedKey>;
  walkJson(text, {
    onObjectProperty: (key, offset, _length, _line, _column, outerKeys) => {
      const [outer, inner] = outerKeys();
      if (inner !== undefined || typeof outer === "number") return;
      const path: KeyPath = outer === undefined ? [key] : [outer, key];
      if (seen.has(identify(path))) repeated ??= { path, ...toLineAndColumn(text, offset) };
      seen.add(identify(path));
    },
  });
  return repeated;
}

function toLineAndColumn(text: string, offset: number): { readonly line: number; readonly column: number } {
  const before = text.slice(0, offset).split("\n");
  return { line: before.length, column: before.at(-1)!.length + 1 };
}

function describeFound(code: number | undefined): Pick<JsonProblem, "found" | "hint"> {
  if (code === undefined) return { found: "unexpected end" };
  const character = String.fromCodePoint(code);
  // Other kinds of spaces, combining marks and control characters would be invisible in a message.
  const isVisible = code < 0x80 || /[\p{L}\p{N}\p{P}\p{S}]/u.test(character);
  const name = isVisible ? JSON.stringify(character) : `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
  const [, hint] = hints.find(([characters]) => characters.includes(character)) ?? [];
  return { found: `unexpected ${name}`, ...(hint === undefined ? {} : { hint: `. ${hint}` }) };
}

/** Hints for habits from other formats, and for editors that replace typed characters. */
const hints: readonly (readonly [characters: string, hint: string])[] = [
  ["/#", "JSON has no comments"],
  ["'“”„‟‘’«»＂", 'Put strings in straight double quotes: "'],
];

/**
 * Matches the valid beginning of a JSON string. The parser reports only where an invalid string begins. The invalid
 * character is the one after this match.
 */
const validStringStart = /^"(?:[ !#-[\]-\uffff]+|\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))*/;
/** The parser and many readers of its result are recursive, so deep nesting would overflow the call stack. */
const depthMax = 100;
/** A visitor throws this to end the walk. */
const stopWalk = Symbol("stop");

/** Passes the parts of a JSON text to `visitor`. If brackets are nested too deeply, stops and returns that offset. */
function walkJson(text: string, visitor: JSONVisitor): number | undefined {
  let tooDeepAt: number | undefined;
  const enter: JSONVisitor["onArrayBegin"] = (offset, _length, _line, _column, path) => {
    if (path().length < depthMax) return;
    tooDeepAt = offset;
    throw stopWalk;
  };
  try {
    visit(text, { ...visitor, onArrayBegin: enter, onObjectBegin: enter }, { disallowComments: true });
  } catch (error) {
    if (error !== stopWalk) throw error;
  }
  return tooDeepAt;
}

/** Returns whether a parsed value has more levels of lists and objects than readers accept. */
export function isTooDeep(value: unknown, levelsLeft = depthMax): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levelsLeft === 0 || Object.values(value).some((inner) => isTooDeep(inner, levelsLeft - 1));
}

function isShallowJson(text: string): boolean {
  try {
    return !isTooDeep(JSON.parse(text));
  } catch {
    return false;
  }
}
