/** The description of the API, made from the declarations of its routes. */

import { type ConversionConfig, toJsonSchema, toJsonSchemaDefs } from "@valibot/to-json-schema";
import type * as v from "valibot";
import { namedSchemas, problem } from "../shared/schemas.ts";
import { isRepeatable } from "./request-check.ts";
import type { HttpRoute, ResponseDeclaration } from "./route.ts";

const conversion = {
  target: "draft-2020-12",
  typeMode: "input",
  overrideRef: ({ referenceId }) => `#/components/schemas/${referenceId}`,
} as const satisfies ConversionConfig;

const problemResponseSchema = {
  description: "An error. `detail` says what failed and what to do next.",
  content: {
    "application/problem+json": {
      schema: toSchema(problem),
      example: { title: "Not Found", status: 404, detail: 'No member has the name "web-9".' },
    },
  },
};

/** An OpenAPI 3.1 document. */
export function describeApi(routes: readonly HttpRoute[], url: string): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    paths[route.path] ??= {};
    paths[route.path]![route.method.toLowerCase()] = describeRoute(route);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Serf",
      version: "1",
      description: "The HTTP API of `serf dashboard`, for clusters of serf-ts and HashiCorp Serf.",
      license: { name: "MIT", identifier: "MIT" },
    },
    servers: [{ url }],
    security: [{}, { token: [] }],
    paths,
    components: {
      schemas: toJsonSchemaDefs(namedSchemas, conversion),
      securitySchemes: {
        token: {
          type: "http",
          scheme: "bearer",
          description: "The dashboard's token.",
        },
      },
    },
  };
}

function describeRoute(route: HttpRoute): object {
  const { answers, body, bodyExample, description, openTo, path, summary } = route;
  return {
    operationId: operationId(route),
    summary,
    ...(description !== undefined && { description }),
    ...(openTo === "all" && { security: [] }),
    parameters: [
      ...(path.includes("{name}") ? [nameParameter] : []),
      ...Object.entries(route.query).map(queryParameter),
    ],
    ...(body !== undefined && { requestBody: describeBody(body, bodyExample) }),
    responses: {
      ...(answers.length === 0
        ? { "204": { description: "Done." } }
        : { "200": { description: summary, content: Object.fromEntries(answers.map(describeResponse)) } }),
      default: problemResponseSchema,
    },
  };
}

const nameParameter = { name: "name", in: "path", required: true, schema: { type: "string" }, example: "web-1" };

function queryParameter([name, schema]: readonly [string, v.GenericSchema]): object {
  const { description, ...converted } = toSchema(schema) as { readonly description?: string };
  const common = { name, in: "query", required: schema.type !== "optional", schema: converted };
  return {
    ...common,
    ...(description && { description }),
    ...(isRepeatable(schema) && { style: "form", explode: true }),
  };
}

function describeBody(body: NonNullable<HttpRoute["body"]>, example: unknown): object {
  return body === "payload"
    ? {
        description: "The payload: any bytes, not encoded as JSON.",
        content: { "application/octet-stream": { schema: { type: "string" }, example } },
      }
    : { required: true, content: { "application/json": { schema: toSchema(body), example } } };
}

function describeResponse({ example, schema, type }: ResponseDeclaration): readonly [string, object] {
  return [type, { schema: schema === undefined ? { type: "string" } : toSchema(schema), example }];
}

/** "getMembers", "postEventsByName" */
function operationId({ method, path }: HttpRoute): string {
  const words = path
    .replace("/v1/", "/")
    .replace("{name}", "by-name")
    .split(/[/.-]/)
    .filter((word) => word !== "");
  return method.toLowerCase() + words.map((word) => word[0]!.toUpperCase() + word.slice(1)).join("");
}

/** Converts to JSON Schema. Each schema in `namedSchemas` becomes a `$ref`. */
function toSchema(schema: v.GenericSchema): object {
  const { $schema: _, $defs: __, ...converted } = toJsonSchema(schema, { ...conversion, definitions: namedSchemas });
  return converted;
}
