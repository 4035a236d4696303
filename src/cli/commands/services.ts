import type { ListedInstance, ServiceInstance } from "../../base/cluster/service-instance.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { boolean } from "../../base/options/options.ts";
import { padColumns } from "../../base/text/columns.ts";
import { suggestWord } from "../../base/text/nearest-word.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { SerfClient } from "../../client/client.ts";
import {
  type DetailedInstance,
  fetchInstanceDetails,
  type InstanceDetails,
  surveyPools,
} from "../../client/instance-details.ts";
import { findFailedDeploys } from "../../client/rollback/failed-deploys.ts";
import type { AgentStats } from "../../rpc/views.ts";
import { describeBalancer, describeFile, describeNoRoute } from "../../services/consumers/balancer-view.ts";
import {
  hasPort,
  isAvailable,
  listAnnouncedInstances,
  listServices,
  type ServiceProvider,
  showAddress,
} from "../../services/instances.ts";
import { describeBehind, listBehind } from "../../services/releases/behind-text.ts";
import { serviceStatuses } from "../../services/status/service-status.ts";
import { describeStatus, type ServiceStatus } from "../../services/status/status.ts";
import { listSiteRemarks, type ReportedSite, reportSites, withAdvice } from "../../services/view/site-remarks.ts";
import { countVersions, describeVersions } from "../../services/view/versions.ts";
import { adviseOnListWord, fail } from "../advice.ts";
import { awaitStanding } from "../agent-standing.ts";
import { defineCommand, type Terminal } from "../command.ts";
import { fitReport, formatOption, printReport, type Report } from "../output.ts";
import { rpcOptions } from "../rpc-options.ts";
import { withAgent } from "../with-agent.ts";

export const servicesCommand = defineCommand({
  name: "services",
  usage: "[options] [name]",
  synopsis: "List the services of the cluster",
  description: [
    "List the instances of all services, with node, address, port and health. If an instance has its own ID, weight or tags, such as a version, the list shows them too. On a terminal, the version has its own column.",
    "If no member can reach a service's public URL, the command reports that on standard error.",
    "With the name of a service, the exit code is 1 if no instance of that service is available. It is also 1 while the agent is still trying to join its cluster.",
  ],
  example: "services -format=json api",
  takesLateFlags: true,
  argument: "services",
  secondArgument: {},
  options: {
    available: {
      type: boolean(),
      default: false,
      doc: "Show only the instances whose health is up or unchecked.",
      flag: "available",
    },
    detailed: {
      type: boolean(),
      default: false,
      doc: "Also show the result of each check and URL, what each balancer does with the instance, and the status of each service that is not up.",
      flag: "detailed",
    },
    format: formatOption("Output format: text or json."),
    ...rpcOptions,
  },
  async run({ options, args }, terminal) {
    if (args.length > 1) return fail("Too many arguments. Usage: serf services [options] [name]", terminal);
    const name = args[0]?.toLowerCase();
    return withAgent(options, terminal, "Error retrieving services", async (client) => {
      const stats = await client.stats();
      const { advice, problem: why } = await awaitStanding(client, stats, terminal);
      const members = await client.members({ instances: true });
      const all = listServices(members);
      const isNamed = ({ service }: { readonly service: string }) => (name ?? service) === service;
      const named = all.filter(isNamed);
      const shown = named.filter((one) => !options.available || isAvailable(one));
      const isPlain = createPlainInstanceTest(members);
      const isForScreen = terminal.screen !== undefined && options.format !== "json";
      const details = options.detailed ? await askForDetails(client, stats, shown, named, isForScreen) : undefined;
      const pools = details && (await surveyPools(client, members));
      const statuses = serviceStatuses(members, { pools, nowMs: Date.now() }).filter(isNamed);
      const report = servicesReport(shown, isPlain, terminal.screen !== undefined, details && { ...details, statuses });
      const isEmpty = shown.length === 0 && options.format === "text";
      if (!isEmpty && printReport(fitReport(report, terminal), options.format, terminal) !== 0) return 1;
      if (terminal.screen !== undefined && options.format === "text")
        printStateRemarks(shown.filter(isPlain), terminal);
      printDetailRemarks(shown, details, terminal);
      printStatuses(
        statuses.filter(({ code }) => code !== "behind"),
        options.detailed,
        terminal,
      );
      printOutdatedLists(members, terminal);
      printVersionRemarks(members, name, terminal);
      printMembersBehind(named, terminal);
      await printFailedDeploys(client, shown, terminal);
      const problem = why ? `The list is incomplete: the agent ${why}. ${advice}.` : explainUnavailable(name, all);
      if (problem !== undefined) terminal.printError(problem);
      else if (all.length === 0) terminal.printError(`No member has a service. ${declareAdvice}`);
      return problem === undefined ? 0 : 1;
    });
  },
});

interface Details extends InstanceDetails {
  readonly sites?: readonly ReportedSite[];
  readonly statuses?: readonly ServiceStatus[];
}

/** Collects the data for -detailed. A URL's state comes from all `named` instances, even if -available hides some. */
async function askForDetails(
  client: SerfClient,
  stats: AgentStats,
  shown: readonly ListedInstance[],
  named: readonly ListedInstance[],
  isForScreen: boolean,
): Promise<Details> {
  // Only serf-ts has the section "join". Do not ask HashiCorp Serf for details: it would close the connection, as for
  // any command that it does not know.
  if (stats["join"] === undefined) throw new Error("-detailed needs an agent of serf-ts");
  return { ...(await fetchInstanceDetails(client, shown, { isForScreen })), ...reportSites(named, Date.now()) };
}

function printDetailRemarks(shown: readonly ListedInstance[], details: Details | undefined, terminal: Terminal): void {
  for (const problem of details?.problems ?? []) terminal.printError(escapeUnprintable(problem));
  for (const site of details?.sites ?? [])
    for (const remark of listSiteRemarks(site).filter(({ kind }) => kind !== "works"))
      terminal.printError(escapeUnprintable(`${site.service}: ${withAdvice(remark)}`));
  if (details?.services.some(isInNoPool) && details.unconfirmed.length > 0) terminal.printError(noRouteAdvice);
  if (terminal.screen !== undefined && details === undefined && shown.some(({ health }) => health === "down"))
    terminal.printError('"serf services -detailed" shows why an instance is down.');
}

/**
 * With -detailed, prints the status of each service that is not up. Otherwise prints only the services whose URL fails,
 * because the table shows their instances as healthy.
 */
function printStatuses(statuses: readonly ServiceStatus[], isDetailed: boolean, terminal: Terminal): void {
  for (const one of statuses.filter(({ code, status }) => (isDetailed ? status !== "up" : code === "url-fails")))
    terminal.printError(escapeUnprintable(describeStatus(one)));
}

function printOutdatedLists(members: readonly ServiceProvider[], terminal: Terminal): void {
  for (const { name, outdated } of members.filter((one) => one.status === "alive" && one.outdated !== undefined))
    terminal.printError(
      escapeUnprintable(`The instances of ${name} may have changed: ${outdated || "its list has not arrived yet"}`),
    );
}

const noRouteAdvice =
  'An instance with "no known route" is in no pool. If a member that cannot confirm that has a balancer, check it there.';

function isInNoPool(one: DetailedInstance): boolean {
  return hasPort(one) && one.balancers.length + one.files.length === 0;
}

function renderDetailLines(one: DetailedInstance, { unconfirmed }: InstanceDetails, isOnTerminal: boolean): string[] {
  const checkLines = one.checks.flatMap(({ name, output = "", result, service, state }) => [
    `${service === "" ? `check ${name} of the node` : "check"}: ${state}${result && `, ${result}`}`,
    ...output
      .trimEnd()
      .split("\n")
      .flatMap((line) => (line === "" ? [] : `  ${line.trimEnd()}`)),
  ]);
  const routes = [
    ...one.balancers.map((view) => describeBalancer(view, { isPiped: !isOnTerminal })),
    ...one.files.map(describeFile),
  ];
  const none = isInNoPool(one) ? [describeNoRoute(unconfirmed)] : [];
  return [...checkLines, ...routes, ...none, ...urlLines(one)].map((line) => `    ${escapeUnprintable(line)}`);
}

/** Returns the output line for an instance's URL. The result is "unknown" if the instance's member is not alive. */
function urlLines({ health, url, urlResult }: ListedInstance): string[] {
  if (url === undefined) return [];
  const isKnown = urlResult !== undefined && health !== "failed" && health !== "leaving";
  return [`url ${url}: ${isKnown ? `${urlResult.state}, ${urlResult.answer}` : "unknown"}`];
}

type InstanceTest = (instance: ListedInstance) => boolean;

/**
 * Returns a test for "plain" instances, which have a name and a port but no settings of their own. The output line of
 * a plain instance must end with the health or the reason for maintenance, because scripts rely on that.
 */
function createPlainInstanceTest(members: readonly ServiceProvider[]): InstanceTest {
  const announced = new Map(members.map((member) => [member.name, listAnnouncedInstances(member)]));
  return ({ node, service, id }) => {
    const own = id === service && announced.get(node)?.find((one) => one.service === service && one.id === id);
    return !!own && hasPort(own) && (own.address ?? own.weight ?? own.tags) === undefined;
  };
}

/** Prints remarks such as "(gets no requests)" to stderr, because the table leaves them out for plain instances. */
function printStateRemarks(instances: readonly ListedInstance[], terminal: Terminal): void {
  for (const one of instances.filter(({ why }) => why in stateRemarks))
    terminal.printError(escapeUnprintable(`${one.service} on ${one.node}: ${formatLastColumn(one)}`));
}

function printMembersBehind(instances: readonly ListedInstance[], terminal: Terminal): void {
  for (const one of listBehind(instances))
    terminal.printError(escapeUnprintable(`${one.service} on ${describeBehind(one)}`));
}

function printVersionRemarks(members: readonly ServiceProvider[], name: string | undefined, terminal: Terminal): void {
  for (const [service, versions] of countVersions(members))
    if (versions.length > 1 && (name ?? service) === service)
      terminal.printError(escapeUnprintable(`The versions of ${service} differ: ${describeVersions(versions)}`));
}

/**
 * Reports failed deploys, but only on a terminal. Scripts call `serf services` often, and must not make all members
 * list their runs each time.
 */
async function printFailedDeploys(client: SerfClient, shown: readonly ListedInstance[], terminal: Terminal) {
  for (const { nodes, service, text } of terminal.screen ? await findFailedDeploys(client, shown) : [])
    terminal.printError(escapeUnprintable(`The version of ${service} on ${nodes.join(", ")} is unknown: ${text}`));
}

const declareAdvice = 'Declare one with "serf agent -service NAME:PORT".';

function explainUnavailable(name: string | undefined, all: readonly ServiceInstance[]): string | undefined {
  const instances = all.filter(({ service }) => service === name);
  if (name === undefined || instances.some(isAvailable)) return undefined;
  if (instances.length > 0) return `No instance of ${name} is available. "serf doctor" shows why checks fail.`;
  const advice =
    adviseOnListWord(name) ?? suggestWord(name, [...new Set(all.map(({ service }) => service))], declareAdvice);
  return `No member has the service ${JSON.stringify(name)}. ${advice}`;
}

const stateRemarks: Readonly<Record<string, string>> = {
  "weight 0": "(gets no requests)",
  restarting: "(stays in pools while its agent restarts)",
  silent: "(stays in pools, because it answers)",
};

/**
 * Returns the last column of an instance's row: reason for maintenance, settings, tags and a remark. Maintenance sets
 * the weight to 0. That weight is not shown, because it is not a setting.
 */
function formatLastColumn({ service, id, weight, tags, health, reason, why }: ListedInstance): string {
  const settings = {
    ...(id !== service && { id }),
    ...(weight !== 1 && (weight > 0 || health !== "maintenance") && { weight }),
  };
  const words = [...Object.entries(settings), ...Object.entries(tags)].map(([key, value]) => `${key}=${value}`);
  return [reason, words.join(" "), stateRemarks[why]].filter(Boolean).join("  ");
}

function servicesReport(
  services: readonly ListedInstance[],
  isPlain: InstanceTest,
  isOnTerminal: boolean,
  explained?: Details,
): Report {
  return {
    json: () => explained ?? { services },
    text: () => {
      // In a pipe, the version stays among the tags, where scripts look for "version=1.2".
      const hasVersionColumn = isOnTerminal && services.some(({ tags }) => versionTag in tags);
      const rows = services.map((one) => {
        const { [versionTag]: version = "", ...tags } = one.tags;
        const details = isPlain(one) ? one.reason : formatLastColumn(hasVersionColumn ? { ...one, tags } : one);
        const lastCells = hasVersionColumn ? [version, details] : [details];
        return [one.service, one.node, showAddress(one), one.health, ...lastCells].map(escapeUnprintable);
      });
      const titles = ["SERVICE", "NODE", "ADDRESS", "HEALTH", ...(hasVersionColumn ? ["VERSION"] : []), ""];
      const header = isOnTerminal ? [titles] : [];
      const lines = padColumns([...header, ...rows]).map((row) => row.join("  ").trimEnd());
      const below = (index: number) => {
        const one = explained?.services[index - header.length];
        return one === undefined ? [] : renderDetailLines(one, explained!, isOnTerminal);
      };
      return lines.flatMap((line, index) => [line, ...below(index)]).join("\n");
    },
  };
}
