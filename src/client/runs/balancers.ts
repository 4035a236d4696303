/** What a run learns from the readers of its instances: whom they serve, and when they have let go of a drain. */

import { setTimeout as sleep } from "node:timers/promises";
import { formatEndpoint } from "../../base/address.ts";
import type { ListedInstance } from "../../base/cluster/service-instance.ts";
import { formatDuration } from "../../base/go/duration.ts";
import { plural } from "../../base/text/plural.ts";
import { hasPort } from "../../services/instances.ts";
import { drainedEndpoints } from "../../services/readers/drained-endpoints.ts";
import { type LetGo, routingMsMax, untilLetGo } from "../../services/readers/let-go.ts";
import { type AskForRoutes, describeNote, type ReaderNote, Readers } from "../../services/readers/readers.ts";
import { endpointsMax, programReader, type Route } from "../../services/readers/routes.ts";
import type { DrainReport, RunNotice } from "./types.ts";

/** Readers normally follow sooner, so a shorter wait is no news. */
const quietMs = 2_000;
/** The most readers in a line of the terminal, and in a list of the report. */
const namedMax = 3;
const listedMax = 20;

interface BalancersDeps {
  readonly askForRoutes: AskForRoutes;
  /** Empty for a plain run, which drains all services of a member. */
  readonly services: readonly string[];
  readonly requestsMs: number;
  /** See `LetGoPlan`. */
  readonly unconfirmedMs?: number | undefined;
  notify(notice: RunNotice): void;
}

export class Balancers {
  /** One for each drain that was not taken back early. */
  readonly reports: DrainReport[] = [];
  readonly readers: Readers;
  private readonly deps: BalancersDeps;
  private lastWarning = "";

  constructor(deps: BalancersDeps) {
    this.deps = deps;
    this.readers = new Readers(deps.askForRoutes);
  }

  /** Resolves to a function that says why a balancer sends one of these instances no requests, if that is so. */
  async findUnserved(serving: readonly ListedInstance[]): Promise<(one: ListedInstance) => string | undefined> {
    const question = { endpoints: endpointsOf(serving), services: this.deps.services, draining: [] };
    const found = await this.readers.findUnserved(question);
    const reasons = new Map(found.flatMap((one) => (one.hasOthers ? [[`${one.service} ${one.endpoint}`, one]] : [])));
    return (one) => {
      const note = reasons.get(`${one.service} ${formatEndpoint(one)}`) ?? reasons.get(` ${formatEndpoint(one)}`);
      return note && describeNote(note);
    };
  }

  /** Resolves to the reason why the balancers could not do without the `old` instances yet, or to "". */
  async whyUnready(old: readonly ListedInstance[], fresh: readonly ListedInstance[]): Promise<string> {
    const { services } = this.deps;
    const question = {
      endpoints: endpointsOf([...old, ...fresh]),
      services,
      draining: [],
      owner: fresh[0]?.node ?? "",
    };
    return describeNotes(await this.readers.findUnready(question, endpointsOf(fresh)));
  }

  /** See `DrainSteps.untilLetGo`. `others` are the instances that stay in their pools. */
  async untilLetGo(
    nodes: readonly string[],
    { drained, others }: Readonly<Record<"drained" | "others", readonly ListedInstance[]>>,
    minimumMs: number,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { notify, requestsMs, services, unconfirmedMs } = this.deps;
    const question = { endpoints: drainedEndpoints(drained, others), services, draining: nodes };
    // Another service can share the port, as virtual hosts do, and keeps serving.
    const counts = ({ service }: Route) => services.length === 0 || service === "" || services.includes(service);
    const beganMs = performance.now();
    const waitedFor = new Map<string, ReaderNote>();
    const outcome = await untilLetGo(
      { minimumMs, requestsMs, unconfirmedMs },
      {
        judge: () => this.readers.judgeDrain(question, counts),
        nowMs: () => performance.now(),
        sleep: (ms) => sleep(ms, true, { signal }).catch(() => false),
        waitsFor: (notes, isOverdue) => {
          const news = notes.filter((note) => !waitedFor.has(describeNote(note)));
          const isLong = performance.now() - beganMs >= quietMs;
          if (news.length === 0 || signal.aborted || !(isLong || (isOverdue && minimumMs >= quietMs))) return;
          for (const note of news) waitedFor.set(describeNote(note), note);
          notify({ kind: "waiting", reason: describeNotes(news) });
        },
      },
    );
    if (outcome.kind === "given up" || signal.aborted) return undefined;
    this.reports.push({
      nodes,
      durationMs: Math.round(performance.now() - beganMs),
      waitedFor: [...waitedFor.values()].slice(0, listedMax),
      ...verdictOf(outcome),
    });
    if (outcome.kind === "stuck") return describeStuck(outcome.routing);
    this.warn(nodes, outcome);
    return undefined;
  }

  private warn(nodes: readonly string[], { cutRequests, unconfirmed }: Extract<LetGo, { kind: "over" }>): void {
    const { notify, requestsMs, unconfirmedMs } = this.deps;
    if (cutRequests > 0) {
      const what = `${plural(cutRequests, "request or WebSocket", "requests or WebSockets")} of ${nodes.join(", ")}`;
      const reason = `the script will cut ${what}, still open after ${formatDuration(requestsMs)}. To wait longer, set -drain-timeout`;
      notify({ kind: "warning", reason });
    }
    const reason =
      unconfirmed.length > 0
        ? `the drain is not confirmed, because ${describeNotes(unconfirmed)}. ${unconfirmedMs ? "It may still use the old instances" : "Only the time of -drain covers that"}`
        : "";
    if (reason !== "" && reason !== this.lastWarning) notify({ kind: "warning", reason });
    this.lastWarning = reason;
  }
}

function endpointsOf(instances: readonly ListedInstance[]): string[] {
  return [...new Set(instances.filter(hasPort).map(formatEndpoint))].slice(0, endpointsMax);
}

function verdictOf(
  outcome: Exclude<LetGo, { kind: "given up" }>,
): Pick<DrainReport, "state" | "cutRequests" | "readers"> {
  if (outcome.kind === "stuck")
    return { state: "undone", cutRequests: 0, readers: outcome.routing.slice(0, listedMax) };
  const { cutRequests, unconfirmed } = outcome;
  const state = unconfirmed.length > 0 ? "unconfirmed" : "confirmed";
  return { state, cutRequests, readers: unconfirmed.slice(0, listedMax) };
}

function describeStuck(routing: readonly ReaderNote[]): string {
  const { member, reader } = routing[0]!;
  const isPlugin = reader !== "" && reader !== programReader;
  const remedy = isPlugin
    ? `Run "serf plugin logs ${reader}" on ${member}`
    : `Check the agent${member && ` on ${member}`}`;
  const after = `the drain was undone after ${formatDuration(routingMsMax)}`;
  return `${after}, because ${describeNotes(routing)}. ${remedy}. To accept failed requests, use -drain 0`;
}

function describeNotes(notes: readonly ReaderNote[]): string {
  const others = notes.length - namedMax;
  return `${notes.slice(0, namedMax).map(describeNote).join("; ")}${others > 0 ? `; and ${others} more` : ""}`;
}
