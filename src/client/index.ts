/** `serf-ts/client`: controls a running agent of serf-ts or HashiCorp Serf. */

export type { QueryAnswer, ReceivedAnswer } from "../api-helpers/answers.ts";
export type { Payload } from "../api-helpers/payload.ts";
export type { MissedEvents, Subscription } from "../api-helpers/subscription.ts";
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
export { type Coordinate, distanceSeconds } from "../coordinate/coordinate.ts";
export type {
  FailedCheck,
  RunCaller,
  RunCause,
  RunProblem,
  RunResultCode,
  RunStopCode,
} from "../platform/run-codes.ts";
export type { AgentMember } from "../rpc/agent-member.ts";
export type { CheckView } from "../rpc/checks.ts";
export type {
  PluginActionInput,
  PluginActionName,
  PluginActionOutput,
  PluginActions,
  PluginChange,
  PluginFound,
  PluginInfo,
  PluginInstanceView,
  PluginOptionView,
  PluginState,
} from "../rpc/plugin-actions.ts";
export type { RunPhase, RunStatus } from "../rpc/runs.ts";
export type { AgentMetric, AgentStats, MetricKind } from "../rpc/views.ts";
export type { SerfClient } from "./client.ts";
export { connectSerf } from "./connect.ts";
export type { ConnectionEnd } from "./connection.ts";
export type { AgentEvent, ClientEvent, ClientEventOf, ReceivedQuery } from "./events.ts";
export type { InstanceChange } from "./instances.ts";
export type {
  ConnectOptions,
  EventsOptions,
  MemberFilter,
  QueryParams,
  ReconnectOptions,
  StreamOptions,
} from "./options.ts";
export type {
  CheckedUrl,
  DeployOptions,
  DrainReader,
  DrainReport,
  ListedRun,
  ReportedTargets,
  RunList,
  RunNotice,
  RunOptions,
  RunProgress,
  RunReport,
  RunResult,
  RunState,
  RunTargets,
  UnreportedTarget,
} from "./runs/types.ts";
