/**
 * Everything that the package promises, by entry point: a name that comes, goes or changes from type to value shows here. Every one
 * of them is documented where it is declared.
 */

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";

const root = join(dirname(fileURLToPath(import.meta.url)), "../../..");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Names as they are exported: "type X" for what exists in TypeScript alone. */
const promised: Readonly<Record<string, string>> = {
  ".": `
    type Accuser, type Answer, type Answerer, type Behind, type CallDefinition, type CallHandler, type CallOptions, type Coordinate, type CreateSerfOptions, type DataIssue, type Endpoint, type ErrorCode, type EventDefinition, type EventOf, type Host, type InstanceStanding, InvalidDataError, type InvalidOptions, type JoinFailure, type JoinOptions,
    type JoinResult, type JoinState, type JoinStatus, type KeyOperation, type KeyReport, KeysError, type ListedInstance, type ListedService, type ListenOptions, type LogLevel, type Logger, type MemberEvent, type MemberEventKind, type MemberStatus,
    type MemberStream, type MemberlistOptions, type MemberlistProfile, type MethodLogger, type Metrics, type MissedEvents, type NodeEmitter, type NodeEnd, type NodeEnded, type NodeEvent,
    type NodeHost, type NodeHostOptions, type NodeWithCalls, type NodeWithEvents, type NodeWithQueries, type Payload, type ProvideOptions, type ProvidedInstance, type QueryAnswer, type QueryDefinition, type QueryEnd, type QueryEvent, type QueryOptions, type QueryParams, type QueryResults,
    type ReceivedAnswer, type ReceivedCall, type ReceivedQuery, type ReceivedStream, type ReceivedTypedCall, type ReceivedUserEvent, type ReconnectTimeoutOverride, type RespondResult, type Schemas,
    SerfError, type SerfEvent, type SerfMember, type SerfNode, type SerfOptions, type SerfState, type ServeOptions, type Service, type ServiceCallOptions, type ServiceHealth, type StandardSchema, type StreamHandler, type Subscription, type SuspectedMember, type Tags, type TypedAnswer, type TypedCallOptions, type UrlResult, type UserEvent,
    type VersionVector, createLogger, createNodeHost, createSerf, defineCall, defineEvent, defineQuery, distanceSeconds, errorCodes, memberlistProfiles, ownersOf,
  `,
  "./memberlist": `
    type Accuser, type AliveDelegate, type AnnouncementDone, type Broadcast, BroadcastQueue, type BroadcastQueueOptions,
    type Channel, type ChannelFailure, type ChannelHandler, type ChannelPeer, type ChannelService, type Channels, type ConflictDelegate, type Delegates, Directory, type Endpoint, type ErrorCode, type Host, type JoinFailure,
    type JoinResult, Keyring, type Member, type MemberDelegate, Memberlist, type MemberlistOptions,
    type MemberlistProfile, type MergeDelegate, type NodeState, type PingDelegate, type SendDone, SerfError,
    type SuspectedMember, type UserDataDelegate, type VersionVector, memberlistProfiles,
  `,
  "./agent": `
    type Agent, type AgentConfig, type AgentOptions, type AgentStats, type Behind, type CallHandler, type CallOptions, type CreateAgentOptions, type CreateAgentSurroundings, type ErrorCode,
    type EventFilter, type EventScript, type InstanceStanding, type JoinFailure, type JoinOptions, type JoinResult, type JoinState, type JoinStatus, type KeyOperation, type KeyReport, KeysError, type ListedInstance, type ListedService, type LogBuffer,
    type LogListener, type MemberEvent, type MemberEventKind, type MemberStatus, type MemberStream, type MissedEvents, type NodeEnd, type NodeEvent, type Payload,
    type QueryAnswer, type QueryOptions, type QueryResults, type ReceivedAnswer, type ReceivedCall, type ReceivedQuery, type ReceivedStream, type ReceivedUserEvent, type RespondResult,
    SerfError, type SerfEvent, type SerfMember, type ServeOptions, type ServiceHealth, type ServiceOptions, type StreamHandler, type Subscription, type Tags, type UrlResult, type UserEvent, createAgent,
  `,
  "./client": `
    type AgentEvent, type AgentMember, type AgentMetric, type AgentStats, type Behind, type CheckView, type CheckedUrl, type ClientEvent, type ClientEventOf,
    type ConnectOptions, type ConnectionEnd, type Coordinate, type DeployOptions,
    type DrainReader, type DrainReport, type ErrorCode, type EventsOptions, type FailedCheck, type InstanceChange, type InstanceStanding, type KeyOperation, type KeyReport, KeysError, type ListedInstance, type ListedRun, type ListedService, type MemberFilter, type MetricKind, type MissedEvents, type Payload, type PluginActionInput,
    type PluginActionName, type PluginActionOutput, type PluginActions, type PluginChange, type PluginFound,
    type PluginInfo, type PluginInstanceView, type PluginOptionView, type PluginState, type QueryAnswer, type QueryParams,
    type ReceivedAnswer, type ReceivedQuery, type ReconnectOptions, type ReportedTargets, type RunCaller, type RunCause,
    type RunList, type RunNotice, type RunOptions, type RunPhase, type RunProblem, type RunProgress, type RunReport, type RunResult, type RunResultCode, type RunState,
    type RunStatus, type RunStopCode, type RunTargets, type SerfClient, SerfError, type ServiceHealth, type ServiceOptions, type StreamOptions, type Subscription, type UnreportedTarget, type UrlResult, connectSerf, distanceSeconds,
  `,
  "./plugins": `
    type BalancerServer, type BenchMember, type Checked, type CheckedFile, type ErrorCode, type FileOutcome, type Option,
    type OptionDeclarations, type OptionType, type Plugin, type PluginAction, type PluginAgent, type PluginApi,
    type PluginBalancer, type PluginBench, type PluginBenchOptions, type PluginContext, type PluginEnding, type PluginEvents, type PluginLogger,
    type PluginMember, type PluginMemberEvent, type PluginMembers, type PluginProcesses, type PluginQueries,
    type PluginQuery, type PluginQueryOptions, type PluginQueryResult, type PluginScheduler, type PluginServiceOptions, type PluginServices, type PluginSignal,
    type PluginTags, type PluginUserEvent, type PoolInstance, type ProcessResult, type RecordsType, type RemoteApi,
    type ResolvedOptions, type RpcAccess, type RunOptions, type RunningPlugin, SerfError, type StartOptions, type StartedProcess,
    type WatchedService, boolean, choice,
    createPluginBench, definePlugin, durationMs, integer, pairs, records, secret, serveBalancer, text, texts,
    watchService, writeFileChecked,
  `,
  "./simulator": `
    type AskedQuery, type CheckedWorld, type Checker, type CheckerFactory, type Deliveries, type Detection, type Dissemination,
    type Distribution, Forecast, type ForecastOptions, type ForecastPhase, type ForecastReport, type Latency,
    type LinkConditions, type Load, type LogLine, type MadeCall, type MemberChange, type NodeCondition, Observations, type Place,
    type ProcessorCosts,
    type RecordingLogger, type RecordingMetrics, type Report, type RunOptions, type RunReport, type Sample,
    type SampleSummary, type Scenario, ScenarioRun, type Seen, type SentEvent, type SimulatedDisk, type SimulatedHost,
    SimulatedNetwork, type SimulatedNetworkOptions, type SimulatedNode, Simulation, type SimulationOptions, type Step,
    type StillFails, type SwarmOptions, type TrafficCounts, type Violation, allCheckers, checkScenario, drawScenario,
    observe, runScenario, shrinkScenario,
  `,
  "./testing": `
    type FakeMember, type FakeNode, type FakeNodeOptions, type TestCluster, type TestClusterOptions, type TestNodes, type TestTime,
    createFakeNode, createTestCluster,
  `,
};

interface Exported {
  readonly name: string;
  readonly isType: boolean;
  /** Where it is declared. */
  readonly file: string;
}

test("the package has exactly the expected entry points", () => {
  // The compiler needs "./internal/*" to name types in a program's declarations. It has no code, and promises nothing.
  expect(Object.keys(manifest.exports)).toEqual([...Object.keys(promised), "./internal/*", "./package.json"]);
});

describe.each(Object.entries(promised))("entry point %s", (entry, names) => {
  const file = manifest.exports[entry].default.replace("./dist/", "src/").replace(/\.js$/, ".ts");
  const exported = listExports(file);

  test("each entry point exports exactly the expected names", () => {
    const found = exported.map(({ name, isType }) => (isType ? `type ${name}` : name)).sort(byName);
    expect(found).toEqual(words(names));
  });

  test("each entry point exports exactly the expected values at run time", async () => {
    const values = words(names).filter((name) => !name.startsWith("type "));
    expect(Object.keys(await import(join(root, file))).sort(byName)).toEqual(values);
  });

  test("every export of an entry point has a doc comment", () => {
    expect(exported.filter((one) => !isDocumented(one)).map(({ name, file }) => `${name} in ${file}`)).toEqual([]);
  });
});

function words(names: string): string[] {
  return names
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

function byName(a: string, b: string): number {
  return a.replace("type ", "") < b.replace("type ", "") ? -1 : 1;
}

/** Entry points export by name, what is declared in them and what comes from elsewhere. */
function listExports(file: string): Exported[] {
  const text = readFileSync(join(root, file), "utf8");
  const passedOn = [...text.matchAll(/^export (type )?\{([^}]*)\} from "([^"]+)"/gm)].flatMap(
    ([, allTypes, list = "", from = ""]) =>
      words(list).map((name) => ({
        name: name.replace("type ", ""),
        isType: allTypes !== undefined || name.startsWith("type "),
        file: join(dirname(file), from),
      })),
  );
  const own = [...text.matchAll(/^export (?:async )?(interface|type|function|const|class) (\w+)/gm)].map(
    ([, what, name = ""]) => ({ name, isType: what === "interface" || what === "type", file }),
  );
  return [...passedOn, ...own];
}

function isDocumented({ name, file }: Exported): boolean {
  const text = readFileSync(join(root, file), "utf8");
  return new RegExp(`\\*/\\nexport (?:abstract |async )*(?:interface|type|function|const|class) ${name}\\b`).test(text);
}
