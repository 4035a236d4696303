import { expect, test } from "vitest";
import { fakeCluster } from "../../../test/support/fakes/run-fakes.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { urlProbesMax } from "../../rpc/bodies/runs.ts";
import type { UrlProbe } from "../../rpc/url-probes.ts";
import { UrlReadiness } from "./url-readiness.ts";

const works = { state: "works", answer: "HTTP 200" } as const;
const url = "https://shop.example/health";
const listed = { node: "web-1", service: "shop", health: "up", url, urlResult: works } as ListedInstance;

async function finalCheck(instance: ListedInstance, answer: readonly UrlProbe[] | undefined) {
  const warnings: string[] = [];
  const readiness = new UrlReadiness(
    fakeCluster({ probeUrls: async () => answer, warn: (text) => warnings.push(text) }),
  );
  return { problem: await readiness.finalCheck([instance], ["web-1"]), warnings };
}

test.each([
  ["does not answer", undefined],
  ["no longer has the instance", []],
])("a result from before the deploy proves nothing if the target %s", async (_, answer) => {
  expect((await finalCheck(listed, answer)).problem?.text).toContain(`none has reported whether ${url} works`);
});

test("a URL that a full answer leaves out keeps its result", async () => {
  const full = Array.from({ length: urlProbesMax }, (_, index) => ({ url: `${url}/${index}`, result: works }));
  expect(await finalCheck(listed, full)).toEqual({ problem: undefined, warnings: [] });
});

test("the URL of an instance in maintenance, which its target does not request, gets only a warning", async () => {
  expect(await finalCheck({ ...listed, health: "maintenance" }, [])).toEqual({
    problem: undefined,
    warnings: [expect.stringContaining("was not checked")],
  });
});
