import * as v from "valibot";
import { describeApi } from "../http/openapi.ts";
import { defineRoute, type HttpRoute, json } from "../http/route.ts";

/** Returns the route that serves the OpenAPI document. The document covers `others` and this route. */
export function describeRoutes(others: readonly HttpRoute[]): HttpRoute {
  let description: object | undefined;
  const route = defineRoute({
    method: "GET",
    path: "/v1/openapi.json",
    openTo: "this-machine",
    summary: "Describe this API",
    description:
      "Returns an OpenAPI 3.1 document. If you use the library `openapi-fetch`, set `bodySerializer: (body) => body`, so that it sends payloads unchanged.",
    answers: [
      { type: "application/json", schema: v.looseObject({ openapi: v.string() }), example: { openapi: "3.1.0" } },
    ],
    handle(_, { publicUrl }) {
      description ??= describeApi([...others, route], publicUrl?.href.slice(0, -1) ?? "/");
      return json(description);
    },
  });
  return route;
}
