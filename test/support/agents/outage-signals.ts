import { clusterHeadline } from "../../../src/dashboard/page/headline.ts";
import type { Diagnosis } from "../../../src/doctor/finding.ts";
import { ask, askJson, serveDashboardOf } from "../fakes/dashboard.ts";
import type { Sandbox } from "../sandbox.ts";
import { commandHere } from "./command-here.ts";

/** Starts a dashboard for an agent, and returns functions that read each place where an outage must show. */
export async function watchSignals(sandbox: Pick<Sandbox, "onClose">, address: string, surveyMs = 200) {
  const { url, close, history } = await serveDashboardOf({ address, authKey: "" }, { listen: "127.0.0.1:0", surveyMs });
  sandbox.onClose(close);
  const serf = (...words: string[]) => commandHere(words, { SERF_RPC_ADDR: address });
  return {
    url,
    serf,
    history,
    async headline() {
      const [{ members }, { pools }] = await Promise.all([askJson(`${url}/v1/members`), askJson(`${url}/v1/agent`)]);
      const { statuses } = await askJson(`${url}/v1/statuses`);
      const { state, text } = clusterHeadline({ members, statuses, pools });
      return state === "alive" ? state : `${state}: ${text}`;
    },
    /** "instances 1, pool 0" */
    async metrics() {
      const { text } = await ask(`${url}/metrics`);
      const samples = text.matchAll(/^serf_(?:(\w+)_serving|balancer_(unknown))\{.* (\d+)$/gm);
      return Array.from(samples, ([, serving, unknown, value]) => `${serving ?? unknown} ${value}`).join(", ");
    },
    /** The labels and the value of each series of a metric. */
    async series(metric: string) {
      const lines = (await ask(`${url}/metrics`)).text.split("\n");
      return lines.filter((line) => line.startsWith(`${metric}{`)).map((line) => line.slice(metric.length));
    },
    /** "problem pool-empty" */
    async doctor() {
      const { findings }: Diagnosis = JSON.parse((await serf("doctor", "-format=json")).stdout);
      const related = findings.filter(({ id }) => /balancer|pool|service|instance|weight/.test(id));
      return related.map(({ id, severity }) => `${severity} ${id}`).join(", ");
    },
  };
}
