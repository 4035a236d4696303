/**
 * `serf-ts/agent`: an agent inside a program, with all that `serf agent` has: event handlers, RPC server, log.
 *
 * ```ts
 * const agent = await createAgent({ nodeName: "web-1", rpcAddress: "127.0.0.1:0" });
 * agent.on("member-failed", ({ members }) => console.log("lost", members.map(({ name }) => name)));
 * await agent.join(["10.0.0.5"]);
 * ```
 */

export type { QueryAnswer, ReceivedAnswer } from "../api-helpers/answers.ts";
export type { Payload } from "../api-helpers/payload.ts";
export type { MissedEvents, Subscription } from "../api-helpers/subscription.ts";
export type { JoinState, JoinStatus } from "../base/cluster/join-state.ts";
export { type KeyOperation, type KeyReport, KeysError } from "../base/cluster/key-report.ts";
export type {
  Behind,
  InstanceStanding,
  ListedInstance,
  ListedService,
  ServiceHealth,
  ServiceOptions,
  UrlResult,
} from "../base/cluster/service-instance.ts";
export { type ErrorCode, SerfError } from "../base/errors.ts";
export type {
  CallHandler,
  CallOptions,
  MemberStream,
  ReceivedCall,
  ReceivedStream,
  ServeOptions,
  StreamHandler,
} from "../embed/calls/types.ts";
export type { JoinOptions } from "../embed/cluster-node.ts";
export type { NodeEnd, NodeEvent, ReceivedQuery, ReceivedUserEvent, RespondResult } from "../embed/node-events.ts";
export type { QueryOptions, QueryResults } from "../embed/query-results.ts";
export type { JoinFailure, JoinResult } from "../memberlist/sync/joiner.ts";
export type { AgentStats } from "../rpc/views.ts";
export type { MemberEvent, MemberEventKind, SerfEvent, UserEvent } from "../serf/events/events.ts";
export type { MemberStatus, SerfMember, Tags } from "../serf/members/member.ts";
export type { Agent } from "./agent.ts";
export type { AgentConfig } from "./config/config.ts";
export {
  type CreateAgentOptions,
  type CreateAgentSurroundings,
  createAgent,
} from "./create-agent.ts";
export type { LogBuffer, LogListener } from "./log/log-buffer.ts";
export type { AgentOptions } from "./options/agent-options.ts";
export type { EventFilter } from "./scripts/event-filter.ts";
export type { EventScript } from "./scripts/event-handler.ts";
