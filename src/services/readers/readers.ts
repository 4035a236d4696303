/** The readers of a cluster, as one run or one drain of a program knows them. It finds them once, and then asks only those. */

import {
  type Absence,
  type MemberRoutes,
  programReader,
  type Reader,
  type Route,
  type RouteAnswer,
  type RouteQuestion,
} from "./routes.ts";

/** Without `members`, it asks all. Resolves to undefined if the local agent does not answer, or cannot ask. */
export type AskForRoutes = (
  question: RouteQuestion,
  members?: readonly string[],
) => Promise<readonly MemberRoutes[] | undefined>;

/** A reader that a drain waits for, or that cannot confirm it. */
export interface ReaderNote {
  /** Empty for the local agent. */
  readonly member: string;
  /** The instance of a plugin, or "program". Empty if the note is about the member as a whole. */
  readonly reader: string;
  /** The rest of a sentence about it, such as "still routes to 10.0.0.2:8000". */
  readonly reason: string;
}

/** What one round of answers says about a drain. */
export interface Standing {
  /** These may send new requests. */
  readonly routing: ReaderNote[];
  /** An old worker of these may send one more request. */
  readonly doubtful: ReaderNote[];
  /** These have requests under way. */
  readonly busy: ReaderNote[];
  requests: number;
  /** Nothing is known of these. */
  readonly unconfirmed: ReaderNote[];
}

const absenceReasons: Readonly<Record<Absence, string>> = {
  older: "is HashiCorp Serf or serf-ts before 0.6.0",
  failed: "is marked as failed",
  left: "has left",
  silent: "was not reached",
};
const endpointsNamedMax = 3;

export class Readers {
  /** By member, a port at which a balancer takes clients for the endpoints of `findUnready`. */
  readonly fronts = new Map<string, number>();
  private readonly askForRoutes: AskForRoutes;
  /** The members that have readers. Undefined before the first round. */
  private members: readonly string[] | undefined;
  /** The members that did not answer in the first round. */
  private unasked: readonly ReaderNote[] = [];
  /** By member, the readers that have ever been able to know their routes. */
  private readonly sighted = new Map<string, Set<string>>();
  /** The members that were drained. Their scripts may shut them down. */
  private readonly drained = new Set<string>();

  constructor(askForRoutes: AskForRoutes) {
    this.askForRoutes = askForRoutes;
  }

  /** `counts` selects the routes that the drain concerns. */
  async judgeDrain(question: RouteQuestion, counts: (route: Route) => boolean): Promise<Standing> {
    for (const member of question.draining) this.drained.add(member);
    const answers = await this.ask(question);
    const standing: Standing = { routing: [], doubtful: [], busy: [], requests: 0, unconfirmed: [...this.unasked] };
    if (answers === undefined) standing.routing.push({ member: "", reader: "", reason: "does not answer" });
    for (const answer of answers ?? []) {
      const { member } = answer;
      if ("readers" in answer) {
        for (const reader of answer.readers) this.judgeReader(answer, reader, reader.routes.filter(counts), standing);
      } else if (answer.absence === "silent" || this.mayHaveBalancer(member)) {
        const cause = answer.absence === "silent" ? answer.problem : `it ${absenceReasons[answer.absence]}`;
        standing.routing.push({ member, reader: "", reason: `has stopped answering: ${cause}` });
      } else if (answer.absence !== "left") {
        standing.unconfirmed.push({ member, reader: "", reason: absenceReasons[answer.absence] });
      }
    }
    return standing;
  }

  async findUnserved(question: RouteQuestion): Promise<readonly Unserved[]> {
    return findUnserved((await this.ask(question)) ?? []);
  }

  /** Whether a balancer on this member has been able to know its routes. */
  hasBalancer(member: string): boolean {
    return [...(this.sighted.get(member) ?? [])].some((name) => name !== programReader);
  }

  /** Returns the readers whose pools do not use the `fresh` endpoints yet in the place of the question's other ones. */
  async findUnready(question: RouteQuestion, fresh: readonly string[]): Promise<ReaderNote[]> {
    const answers = await this.ask(question);
    for (const answer of answers ?? []) {
      const routes = "readers" in answer ? answer.readers.flatMap((reader) => reader.routes) : [];
      const port = routes.find(({ front }) => front !== undefined)?.front;
      if (port !== undefined) this.fronts.set(answer.member, port);
    }
    if (answers === undefined) return [{ member: "", reader: "", reason: "does not answer" }];
    return answers.flatMap((answer) =>
      ("readers" in answer ? answer.readers : []).flatMap(({ name, problem, routes, state }) => {
        const isBehind = state !== "blind" && "isBehind" in answer && answer.isBehind;
        const reason = isBehind ? "has not heard of the new instances" : whyUnready(routes, question.services, fresh);
        return reason ? { member: answer.member, reader: name, reason: `${reason}${problem && `: ${problem}`}` } : [];
      }),
    );
  }

  /** A balancer outlives its agent, with the servers that it had. A program ends with its member. */
  private mayHaveBalancer(member: string): boolean {
    return this.hasBalancer(member) && !this.drained.has(member);
  }

  private async ask(question: RouteQuestion): Promise<readonly MemberRoutes[] | undefined> {
    if (this.members?.length === 0) return [];
    const answers = this.members ? await this.askForRoutes(question, this.members) : await this.askAll(question);
    for (const answer of answers ?? []) {
      const { member } = answer;
      for (const { name, state } of "readers" in answer ? answer.readers : [])
        if (state !== "blind") this.sighted.set(member, (this.sighted.get(member) ?? new Set<string>()).add(name));
    }
    return answers;
  }

  private async askAll(question: RouteQuestion): Promise<readonly MemberRoutes[]> {
    const answers = await this.askForRoutes(question);
    const ofReaders = answers?.filter((answer) => "readers" in answer && answer.readers.length > 0) ?? [];
    this.members = ofReaders.map(({ member }) => member);
    this.unasked = answers?.flatMap((answer) => {
      if ("readers" in answer || answer.absence === "left") return [];
      return { member: answer.member, reader: "", reason: absenceReasons[answer.absence] };
    }) ?? [{ member: "", reader: "", reason: "cannot ask the members. It needs serf-ts 0.6.0" }];
    return ofReaders;
  }

  private judgeReader(
    { isBehind, member }: RouteAnswer & { readonly member: string },
    { name, problem, state }: Reader,
    routes: readonly Route[],
    standing: Standing,
  ): void {
    const note = (reason: string, cause = ""): ReaderNote => ({
      member,
      reader: name,
      reason: cause === "" ? reason : `${reason}: ${cause}`,
    });
    if (state === "blind" || state === "silent") {
      // A plugin that fails leaves its balancer running, with the servers that it had.
      if (this.sighted.get(member)?.has(name)) standing.routing.push(note("has stopped answering", problem));
      else standing.unconfirmed.push(note("cannot confirm", problem));
      return;
    }
    const routed = routes.filter((route) => route.state === "routed" || route.state === "missing");
    const doubtful = routes.filter((route) => route.state === "doubtful");
    const requests = routes.reduce((sum, route) => sum + (route.requests ?? 0), 0);
    if (routed.length > 0) standing.routing.push(note(`still routes to ${nameEndpoints(routed)}`, problem));
    else if (isBehind) standing.routing.push(note("has not heard of the drain"));
    if (state === "partial") standing.unconfirmed.push(note("cannot confirm", problem));
    else if (doubtful.length > 0)
      standing.doubtful.push(note(`has an old worker that knows ${nameEndpoints(doubtful)}`));
    else if (routes.some((route) => route.requests === undefined))
      standing.unconfirmed.push(note("cannot count its requests"));
    if (requests > 0) standing.busy.push(note("has requests under way"));
    standing.requests += requests;
  }
}

/** An endpoint that a balancer should send requests to, but does not. */
export interface Unserved extends ReaderNote, Pick<Route, "service" | "endpoint"> {
  /** The balancer lacks the endpoint. Otherwise it has it, but cannot reach it. */
  readonly isMissing: boolean;
  /** The balancer reaches another of the asked servers in that pool. Otherwise the pool is down for it anyway. */
  readonly hasOthers: boolean;
}

/** A pool that uses an old endpoint must use a new one. If it reaches no old one either, the deploy cannot harm it. */
function whyUnready(all: readonly Route[], services: readonly string[], fresh: readonly string[]): string | undefined {
  const routes = all.filter(({ service }) => service === "" || services.includes(service));
  const [old, added] = [false, true].map((isNew) => routes.filter((one) => fresh.includes(one.endpoint) === isNew));
  const missing = added!.filter(({ state }) => state === "missing");
  if (missing.length > 0) return `lacks ${nameEndpoints(missing)}`;
  for (const { pool } of old!.filter(isServed)) {
    const inPool = added!.filter((one) => one.pool === pool && one.state === "routed");
    if (inPool.length === 0) return `has no new instance in the pool ${pool}`;
    if (!inPool.every(isServed)) return `cannot reach ${nameEndpoints(inPool.filter((one) => !isServed(one)))}`;
  }
  return undefined;
}

function isServed({ state, isReachable }: Route): boolean {
  return state === "routed" && isReachable !== false;
}

export function findUnserved(answers: readonly MemberRoutes[]): Unserved[] {
  return answers.flatMap((answer) =>
    ("readers" in answer ? answer.readers : []).flatMap(({ name: reader, routes }) => {
      const servedPools = new Set(routes.filter(isServed).map(({ pool }) => pool));
      return routes.flatMap(({ endpoint, isReachable, pool, service, state }) => {
        const isMissing = state === "missing";
        if (!isMissing && (state !== "routed" || isReachable !== false)) return [];
        const reason = `${isMissing ? "lacks" : "cannot reach"} ${endpoint}`;
        return {
          member: answer.member,
          reader,
          reason,
          service,
          endpoint,
          isMissing,
          hasOthers: servedPools.has(pool),
        };
      });
    }),
  );
}

/** Returns a sentence without its full stop, such as "haproxy on lb-1 still routes to 10.0.0.2:8000". */
export function describeNote({ member, reader, reason }: ReaderNote): string {
  const machine = member || "the local agent";
  return `${reader === "" ? machine : `${reader} on ${machine}`} ${reason}`;
}

function nameEndpoints(routes: readonly Route[]): string {
  const endpoints = [...new Set(routes.map(({ endpoint }) => endpoint))];
  const others = endpoints.length - endpointsNamedMax;
  return `${endpoints.slice(0, endpointsNamedMax).join(", ")}${others > 0 ? ` and ${others} more` : ""}`;
}
