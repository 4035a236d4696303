import * as v from "valibot";
import { defineRoute, json } from "../http/route.ts";

const example = {
  instance: "dns",
  plugin: "dns",
  state: "running",
  status: "answers at 127.0.0.1:5353",
  problem: "",
  restarts: 0,
  startedFor: [],
  from: "",
};

export const listPlugins = defineRoute({
  method: "GET",
  path: "/v1/plugins",
  summary: "List the plugins of the agent",
  description: "Returns the rows of `serf plugin list`. HashiCorp Serf agents have no plugins.",
  answers: [
    {
      type: "application/json",
      schema: v.object({
        plugins: v.array(
          v.object({
            instance: v.string(),
            plugin: v.string(),
            state: v.string(),
            status: v.string(),
            problem: v.string(),
            restarts: v.number(),
            startedFor: v.array(v.string()),
            from: v.string(),
          }),
        ),
      }),
      example: { plugins: [example] },
    },
  ],
  async handle({ signal }, { pool, watch }) {
    if (!watch.isSerfTs) return json({ plugins: [] });
    const { plugins } = await pool.use(signal, (client) => client.plugin("list", {}));
    return json({ plugins });
  },
});
