/** The routes of a dashboard that need no token. */

import { expect, test } from "vitest";
import { pageFiles } from "../../../src/dashboard/page/index.ts";
import { routes } from "../../../src/dashboard/routes/index.ts";
import { ask, serveDashboard } from "../../support/fakes/dashboard.ts";

test("without its token, a dashboard serves only /healthz and /readyz of its API", async () => {
  const { url } = await serveDashboard({ token: "secret" });
  const served: string[] = [];
  for (const { method, path } of routes)
    if ((await ask(url + path.replace("{name}", "one"), { method })).status !== 401) served.push(path);
  expect(served).toEqual(["/healthz", "/readyz"]);
});

test("without its token, a dashboard refuses its script with an error, not with the login form", async () => {
  const { url } = await serveDashboard({ token: "secret" });
  const { status, text } = await ask(url + pageFiles.find(({ path }) => path.endsWith(".js"))!.path);
  expect([status, text.includes("<form")]).toEqual([401, false]);
});
