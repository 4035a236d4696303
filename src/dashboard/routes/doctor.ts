import * as v from "valibot";
import { defineRoute, json } from "../http/route.ts";
import { serviceStatus } from "../shared/schemas.ts";

const finding = v.object({
  id: v.string(),
  severity: v.picklist(["problem", "unexamined", "note"]),
  title: v.string(),
  members: v.array(v.string()),
  evidence: v.array(v.string()),
  remedy: v.string(),
});

export const showDiagnosis = defineRoute({
  method: "GET",
  path: "/v1/doctor",
  summary: "Examine the cluster, as `serf doctor` does",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        agent: v.string(),
        verdict: v.picklist(["healthy", "incomplete", "problems"]),
        summary: v.string(),
        memberCount: v.number(),
        examinedCount: v.number(),
        findings: v.array(finding),
        statuses: v.exactOptional(v.array(serviceStatus)),
      }),
      example: { agent: "web-1", verdict: "healthy", summary: "…", memberCount: 3, examinedCount: 3, findings: [] },
    },
  ],
  handle: async (_, { diagnostics }) => json(await diagnostics.diagnose()),
});
