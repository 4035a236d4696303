import { defineRoute } from "../http/route.ts";

export const showMetrics = defineRoute({
  method: "GET",
  path: "/metrics",
  openTo: "this-machine",
  summary: "Show metrics for Prometheus",
  answers: [{ type: "text/plain", example: 'serf_members{status="alive"} 3\n' }],
  async handle(_, { metrics }) {
    return { type: "text/plain; version=0.0.4", body: await metrics.render() };
  },
});
