/** The description of the HTTP API says what the API does. */

import * as v from "valibot";
import { expect, test } from "vitest";
import { isRepeatable } from "../../../src/dashboard/http/request-check.ts";
import { routes } from "../../../src/dashboard/routes/index.ts";
import { askJson, serveDashboard } from "../../support/fakes/dashboard.ts";

test.each(routes.map((route) => [`${route.method} ${route.path}`, route] as const))(
  "the API examples of %s match its schemas",
  (_, { answers, body, bodyExample }) => {
    for (const { example, schema } of answers) {
      expect(example).toBeDefined();
      if (schema !== undefined) expect(v.parse(schema, example)).toEqual(example);
    }
    if (body !== undefined) expect(bodyExample).toBeDefined();
    if (typeof body === "object") v.parse(body, bodyExample);
  },
);

test("GET /v1/openapi.json describes every route with its parameters", async () => {
  const { url } = await serveDashboard();
  const { openapi, paths } = await askJson(`${url}/v1/openapi.json`);
  expect(openapi).toBe("3.1.0");
  const described = Object.entries(paths as Record<string, object>).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
  expect(described.sort()).toEqual(routes.map(({ method, path }) => `${method} ${path}`).sort());
  for (const { method, path, query } of routes) {
    const { parameters } = paths[path][method.toLowerCase()];
    const repeated = parameters.filter(({ schema }: { schema: { type: string } }) => schema.type === "array");
    const declared = Object.entries(query).filter(([, schema]) => isRepeatable(schema));
    expect(parameters).toHaveLength(Object.keys(query).length + (path.includes("{name}") ? 1 : 0));
    expect(repeated.map(({ name }: { name: string }) => name)).toEqual(declared.map(([name]) => name));
  }
});
