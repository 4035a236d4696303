/** All places that report a URL, with real agents whose results are made up. */

import { expect, onTestFinished, test, vi } from "vitest";
import type { UrlResult } from "../../../src/base/cluster/service-instance.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { clusterHeadline } from "../../../src/dashboard/page/headline.ts";
import type { Diagnosis } from "../../../src/doctor/finding.ts";
import { historyReport } from "../../../src/plugins/built-in/dashboard/history-report.ts";
import { UrlWatch } from "../../../src/services/own/url-watch.ts";
import { commandHere } from "../../support/agents/command-here.ts";
import { startInstancePair } from "../../support/agents/instance-pair.ts";
import { ask, askJson, serveDashboardOf } from "../../support/fakes/dashboard.ts";
import { useSandbox } from "../../support/sandbox.ts";

/** Each function sets the result of one member, in the order of their registrations. */
const setters: ((result: UrlResult) => void)[] = [];

/** A watch makes its first request when it is created. */
function makeUpResults(): void {
  const known = new Set<UrlWatch>();
  setters.length = 0;
  vi.spyOn(UrlWatch.prototype, "request").mockImplementation(async function (this: UrlWatch) {
    if (!known.has(this))
      setters.push((result) => (this as unknown as { storeResult: (typeof setters)[0] }).storeResult(result));
    known.add(this);
    return this.result!;
  });
}

const sandbox = useSandbox();
const soon = { timeout: 15_000 };
const url = String.raw`https://shop.example/?a\b`;
const labels = String.raw`service="shop",url="https://shop.example/?a\\b"`;
const works: UrlResult = { state: "works", answer: "HTTP 200" };
const fails: UrlResult = { state: "fails", answer: "HTTP 502" };
const redirects: UrlResult = { state: "redirects", answer: "HTTP 301" };

/** The members "owner" and "reader" have an instance with the URL. */
async function start(shop: object = { url }) {
  const { client, reader } = await startInstancePair(sandbox);
  const address = reader.rpcAddress;
  const second = await connectSerf({ address });
  onTestFinished(() => second.close());
  makeUpResults();
  const clients = [client, second];
  for (const one of clients) await one.register({ name: "shop", port: 8000, ...shop });
  await expect
    .poll(async () => (await second.services()).filter((one) => one.url === url), soon)
    .toHaveLength("url" in shop ? 2 : 0);
  const server = await serveDashboardOf({ address, authKey: "" }, { listen: "127.0.0.1:0", pollMs: 20, surveyMs: 20 });
  onTestFinished(server.close);
  const serf = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: address });
  return {
    clients,
    serf,
    api: (path: string) => askJson(`${server.url}${path}`),
    history: () => historyReport(server.history, []).json.map(({ text }) => text),
    metrics: async () => (await ask(`${server.url}/metrics`)).text.split("\n").filter((line) => /^serf_url/.test(line)),
    headline: async () =>
      clusterHeadline({
        members: await second.members({ instances: true }),
        ...(await askJson(`${server.url}/v1/statuses`)),
      }),
    async findings() {
      const { findings }: Diagnosis = JSON.parse((await serf("doctor", "-format=json")).stdout);
      return findings.filter(({ id }) => /^(url|certificate)-/.test(id));
    },
  };
}

test.each([
  ["down", [fails, fails], `No member sees ${url} work: HTTP 502 on owner, reader`, "problem", "failed"],
  ["partly", [fails, works], `see ${url} work. It fails with HTTP 502 on owner`, "note", "alive"],
  ["redirects", [redirects], `${url} passes only by a redirect, HTTP 301`, "note", "alive"],
  ["unknown", [], `No member has reported yet whether ${url} works`, "unexamined", "suspected"],
])(
  "commands, dashboard and metrics agree that a URL has the state %s",
  async (state, results, text, severity, colour) => {
    const { api, findings, headline, metrics, serf } = await start();
    for (const [at, result] of results.entries()) setters[at]!(result);
    const [site, message] = [{ url, state }, expect.stringContaining(text)];
    await expect.poll(() => api("/v1/services"), soon).toMatchObject({ sites: [{ ...site, messages: [message] }] });
    expect(await api("/v1/service-details/shop")).toMatchObject({ sites: [site] });
    expect(await metrics()).toContain(`serf_url_state{${labels},state="${state}"} 1`);
    expect(await findings()).toMatchObject([{ severity, evidence: [message] }]);
    const cause = `${url} fails (HTTP 502 on owner, reader)`;
    expect(await headline()).toMatchObject({ state: colour, more: state === "down" ? cause : message });
    const detailed = await serf("services", "-detailed", "shop");
    expect(detailed).toMatchObject({ code: 0, stderr: message });
    expect(detailed.stdout).toContain(`    url ${url}: ${results[0]?.state ?? "unknown"}`);
    expect(JSON.parse((await serf("services", "-detailed", "-format=json")).stdout)).toMatchObject({ sites: [site] });
    const stderr = state === "down" ? `shop is down: ${cause}\n` : "";
    expect(await serf("services")).toMatchObject({ code: 0, stdout: expect.not.stringContaining(url), stderr });
  },
);

test("a failure during maintenance is only a note, and -available does not hide it", async () => {
  const { clients, findings, metrics, serf } = await start();
  for (const one of clients) await one.setMaintenance("shop", true);
  setters[0]!(fails);
  await expect
    .poll(metrics, soon)
    .toEqual([
      `serf_url_state{${labels},state="resting"} 1`,
      `serf_url_failing_members{${labels},answer="HTTP 502"} 1`,
    ]);
  expect(await findings()).toMatchObject([{ id: "url-resting", severity: "note" }]);
  expect((await serf("services", "-detailed", "-available")).stderr).toContain("out of their pools: HTTP 502 on owner");
});

test("the history has an outage, its end and an expiring certificate, and no other result", async () => {
  const { findings, headline, history, metrics } = await start();
  const [report] = setters;
  report!(works);
  await expect.poll(metrics, soon).toEqual([`serf_url_state{${labels},state="works"} 1`]);
  expect([await findings(), await headline()]).toMatchObject([[], { state: "alive", more: "Both members are alive" }]);
  report!(fails);
  await expect.poll(history, soon).toHaveLength(1);
  const untilMs = Math.floor(Date.now() / 1000) * 1000 + 86_400_000;
  report!({ ...works, certificate: { fromMs: 0, untilMs } });
  await expect
    .poll(history, soon)
    .toEqual([
      `shop is down. No member sees ${url} work: HTTP 502 on owner.`,
      `shop works again. ${url} works: HTTP 200 on owner.`,
      expect.stringContaining(`The certificate of ${url} expires at ${new Date(untilMs).toISOString().slice(0, 10)}`),
    ]);
  expect(await metrics()).toContain(
    `serf_url_certificate_end_timestamp_seconds{${labels},expiring="true"} ${untilMs / 1000}`,
  );
  expect(await findings()).toMatchObject([{ id: "certificate-expiring", severity: "problem" }]);
  expect(await headline()).toMatchObject({ state: "suspected", text: "1 certificate is expiring" });
});

test("without a URL, the answers have no field for sites", async () => {
  const { api, metrics, serf } = await start({});
  const detailed = JSON.parse((await serf("services", "-detailed", "-format=json")).stdout);
  expect(Object.keys(detailed)).toEqual(["services", "problems", "unconfirmed", "statuses"]);
  expect([Object.keys(await api("/v1/services")), await metrics()]).toEqual([["services"], []]);
});
