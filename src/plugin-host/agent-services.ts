/** The requests that plugins make to the agent itself. */

import type { PluginQueryResult } from "../plugins/plugin.ts";
import type { RequestInput } from "../plugins/runtime/link.ts";
import type { SentQuery } from "../serf/queries/open-queries.ts";
import type { HostedAgent } from "./hosted-agent.ts";

/** Responses and acknowledgements kept for one query. Further ones are dropped. */
const answersMax = 16_384;

/** Serves the requests of one plugin, and ends its open queries when it stops. */
export class AgentServices {
  private readonly agent: HostedAgent;
  private readonly open = new Set<SentQuery>();

  constructor(agent: HostedAgent) {
    this.agent = agent;
  }

  sendEvent({ name, payload, coalesce }: RequestInput<"send-event">): Promise<void> {
    return this.agent.userEvent(name, payload, coalesce);
  }

  updateTags({ set, remove }: RequestInput<"update-tags">): Promise<void> {
    return this.agent.updateTags(set, remove);
  }

  leave(): Promise<void> {
    return this.agent.leave();
  }

  ask({ name, payload, options }: RequestInput<"ask-query">): Promise<PluginQueryResult> {
    const acks: string[] = [];
    const responses: { from: string; payload: Uint8Array }[] = [];
    return new Promise((resolve) => {
      const sent = this.agent.query(
        name,
        payload,
        { ...options, requestAck: true },
        {
          acked: (from) => void (acks.length < answersMax && acks.push(from)),
          responded: (from, answer) =>
            void (responses.length < answersMax && responses.push({ from, payload: answer })),
          ended: () => {
            this.open.delete(sent);
            resolve({ acks, responses });
          },
        },
      );
      this.open.add(sent);
    });
  }

  stop(): void {
    for (const sent of this.open) sent.stop();
  }
}
