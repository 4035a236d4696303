/** The part of Standard Schema 1 (https://standardschema.dev) that serf-ts uses. */

import { SerfError } from "../../base/errors.ts";

/** A schema of any library that implements [Standard Schema](https://standardschema.dev), such as Zod or Valibot. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    /** Returns the output for a valid value, and otherwise the issues. */
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export type SchemaResult<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The schemas of a call or query. The receiver does not validate a part that has no schema. */
export interface Schemas<Request, Response, ReceivedRequest, ReceivedResponse> {
  readonly request?: StandardSchema<Request, ReceivedRequest>;
  readonly response?: StandardSchema<Response, ReceivedResponse>;
}

/** Throws INVALID_OPTION unless `schema` is a Standard Schema or undefined. */
export function expectSchema(name: string, schema: StandardSchema | undefined): void {
  if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function")
    throw new SerfError("INVALID_OPTION", `${name} must be a Standard Schema, such as one of Zod or Valibot`);
}

/**
 * Checks both schemas. Keys other than `request` and `response` are refused, because a schema under a misspelt key
 * would validate nothing.
 */
export function expectSchemas(schemas: Schemas<unknown, unknown, unknown, unknown>): void {
  const { request, response, ...others } = schemas;
  if ("~standard" in schemas || Object.keys(others).length > 0)
    throw new SerfError("INVALID_OPTION", "the schemas must be given as { request, response }");
  expectSchema("request", request);
  expectSchema("response", response);
}
