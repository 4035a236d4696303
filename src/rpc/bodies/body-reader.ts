/**
 * The type of a body's reader. The package's declarations include this file and the files of the topics, so these must
 * export no schema.
 */

/** Checks a decoded body and fills in absent fields, or describes the first problem. */
export interface BodyReader<T> {
  (frame: unknown): { readonly value: T } | { readonly problem: string };
  /** The names of the fields. Undefined if the body has no fixed fields, as that of `stats`. */
  readonly fields: readonly string[] | undefined;
}

/** The type of the body that a reader returns. */
export type Read<R> = R extends BodyReader<infer T> ? T : never;
