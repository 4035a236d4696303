/** Reads a Compose file as the operator has written it, with its variables and with `~`. */

import * as v from "valibot";
import type { Project } from "./project.ts";

const mountSchema = v.fallback(v.object({ source: v.string(), target: v.string() }), { source: "", target: "" });
/** Without interpolation, Compose can leave `environment` as a list of NAME=VALUE. */
const environmentSchema = v.union([
  v.pipe(
    v.array(v.string()),
    v.transform((lines): Record<string, unknown> => Object.fromEntries(lines.map((line) => line.split(/=(.*)/s)))),
  ),
  v.record(v.string(), v.unknown()),
]);
const composeServiceSchema = v.looseObject({
  environment: v.nullish(environmentSchema, {}),
  volumes: v.nullish(v.array(mountSchema), []),
});
const fileSchema = v.looseObject({ services: v.record(v.string(), composeServiceSchema) });

/** Resolves to undefined if Compose cannot do that. An older Compose fails for some valid files. */
export function readUnexpanded({ compose }: Project) {
  return compose
    .read("config", "--no-interpolate", "--no-path-resolution", "--format=json")
    .then(({ stdout }) => v.parse(fileSchema, JSON.parse(stdout)))
    .catch(() => undefined);
}
