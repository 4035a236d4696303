/**
 * The type of the functions that read RPC bodies. The package's type declarations include this file and the files that
 * define bodies, such as `members.ts`. So these files must not export a Valibot schema.
 */

/** Checks a decoded body and fills in absent fields, or describes the first problem. */
export interface BodyReader<T> {
  (frame: unknown): { readonly value: T } | { readonly problem: string };
  /** The names of the fields. Undefined for a body without fixed fields, such as the response to `stats`. */
  readonly fields: readonly string[] | undefined;
}

/** The type of the body that a reader returns. */
export type Read<R> = R extends BodyReader<infer T> ? T : never;
