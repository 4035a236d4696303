/** The requests that plugins make to the agent itself. */

import { unreachable } from "../base/errors.ts";
import { listensHere } from "../host/network/own-ports.ts";
import { probePort } from "../host/network/probe-port.ts";
import type { PluginMember, PluginQueryResult } from "../plugins/plugin.ts";
import type { RequestInput } from "../plugins/runtime/link.ts";
import type { ThreadRequest } from "../plugins/thread/messages.ts";
import type { SentQuery } from "../serf/queries/open-queries.ts";
import { hasPort } from "../services/instances.ts";
import { type HostedAgent, toPluginMember } from "./hosted-agent.ts";

/** Responses and acknowledgements kept for one query. Further ones are dropped. */
const answersMax = 16_384;

type AgentRequest = Extract<
  ThreadRequest,
  {
    name:
      | "send-event"
      | "ask-query"
      | "update-tags"
      | "leave"
      | "connect"
      | "listens-here"
      | "describe-members"
      | "routes";
  }
>;

/** Serves the requests of one plugin, and ends the plugin's open queries when the plugin stops. */
export class AgentServices {
  private readonly agent: HostedAgent;
  private readonly leave: (exitCode: number) => Promise<void>;
  private readonly openQueries = new Set<SentQuery>();
  private stopFollowing: (() => void) | undefined;

  constructor(agent: HostedAgent, leave: AgentServices["leave"]) {
    this.agent = agent;
    this.leave = leave;
  }

  serve(request: AgentRequest): Promise<unknown> {
    const { agent } = this;
    switch (request.name) {
      case "send-event":
        return agent.userEvent(request.input.name, request.input.payload, { coalesce: request.input.coalesce });
      case "ask-query":
        return this.askQuery(request.input);
      case "update-tags":
        return agent.updateTagsForPlugin(request.input.set, request.input.remove);
      case "leave":
        return this.leave(request.input.exitCode);
      case "connect":
        return probePort(request.input, request.input.timeoutMs);
      case "listens-here":
        return listensHere(request.input);
      case "describe-members":
        return Promise.resolve(this.describeMembers());
      case "routes":
        return agent.askForRoutes(request.input.question, request.input.names);
      default:
        return unreachable(request);
    }
  }

  /** Resolves when the members' lists of service instances have arrived. The agent keeps them current until `stop`. */
  followInstances(): Promise<void> {
    this.stopFollowing ??= this.agent.catalog.keepListsCurrent();
    return new Promise((resolve) => this.agent.catalog.whenComplete(resolve));
  }

  /**
   * Returns the members as `serf services` sees them, but only those that this node's pools see differently, for
   * example during an announced restart, or because pools omit instances without a port. The plugin has all others.
   */
  private describeMembers(): PluginMember[] {
    const { catalog, serf } = this.agent;
    const fields = ["status", "tags", "instances", "isAwaited"] as const;
    return serf.members().flatMap((member) => {
      const [described, pooled] = [catalog.describe(member), catalog.inPools(member)];
      const { instances } = described;
      if (fields.every((field) => described[field] === pooled[field]) && (instances ?? []).every(hasPort)) return [];
      const plain = toPluginMember(described);
      return plain ? { ...plain, ...(instances && { instances }) } : [];
    });
  }

  private askQuery({ name, payload, options }: RequestInput<"ask-query">): Promise<PluginQueryResult> {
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
            this.openQueries.delete(sent);
            resolve({ acks, responses });
          },
        },
      );
      this.openQueries.add(sent);
    });
  }

  stop(): void {
    this.stopFollowing?.();
    for (const sent of this.openQueries) sent.stop();
  }
}
