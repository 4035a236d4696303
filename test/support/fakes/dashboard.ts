/** A dashboard over a stand-in for the agent, and requests to it. */

import { type IncomingHttpHeaders, request } from "node:http";
import { onTestFinished } from "vitest";
import { createRpcServer } from "../../../src/agent/rpc/rpc-server.ts";
import { connectSerf } from "../../../src/client/index.ts";
import { type DashboardOptions, serveAgent, startDashboard } from "../../../src/dashboard/index.ts";
import { silentLogger, silentMetrics } from "../../../src/host/loggers.ts";
import { AgentStandIn } from "./agent-stand-in.ts";

/** JSON whose shape a test compares. */
// biome-ignore lint/suspicious/noExplicitAny: each test says what it expects of it
type Json = any;

/** The token of the dashboards that these functions start. `ask` and `EventStream` send it, unless told otherwise. */
export const testToken = "token-of-tests";
export const loggedIn = { Authorization: `Bearer ${testToken}` };
export const anonymous = { Authorization: "" };
const login = { token: testToken, loginCommand: "serf dashboard -login" };

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export interface HttpQuestion {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/** One request on a connection of its own, with the token and these headers. */
export function ask(url: string, { method = "GET", headers = {}, body }: HttpQuestion = {}): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    // Node sends no length by itself with DELETE.
    const length = body === undefined ? {} : { "Content-Length": String(Buffer.byteLength(body)) };
    const sent = request(url, { method, headers: { ...length, ...loggedIn, ...headers }, agent: false }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => (text += part));
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode ?? 0, headers: response.headers, text }));
    });
    sent.on("error", reject);
    sent.end(body);
  });
}

/** The JSON of an answer, which must have that status. */
export async function askJson(url: string, question: HttpQuestion = {}, status = 200): Promise<Json> {
  const answer = await ask(url, question);
  if (answer.status !== status) throw new Error(`status ${answer.status}, not ${status}: ${answer.text}`);
  return JSON.parse(answer.text);
}

/** Reads server-sent events one after the other. */
export class EventStream {
  private text = "";
  private readonly reader: ReadableStreamDefaultReader<Uint8Array>;

  private constructor(reader: ReadableStreamDefaultReader<Uint8Array>) {
    this.reader = reader;
  }

  static async open(url: string, headers: Readonly<Record<string, string>> = {}): Promise<EventStream> {
    const gone = new AbortController();
    onTestFinished(() => gone.abort());
    const { body } = await fetch(url, { headers: { ...loggedIn, ...headers }, signal: gone.signal });
    return new EventStream(body!.getReader());
  }

  /** The next event with its id. Passes over comments. */
  async next(): Promise<{ readonly id: string; readonly data: Json }> {
    for (;;) {
      const end = this.text.indexOf("\n\n");
      if (end < 0) {
        const { done, value } = await this.reader.read();
        if (done) throw new Error("the stream has ended");
        this.text += Buffer.from(value).toString();
        continue;
      }
      const fields = Object.fromEntries(
        this.text
          .slice(0, end)
          .split("\n")
          .map((line) => line.split(/: (.*)/s)),
      );
      this.text = this.text.slice(end + 2);
      if (fields.data !== undefined) return { id: fields.id, data: JSON.parse(fields.data) };
    }
  }
}

/** Starts a dashboard for the test that runs. */
export async function serveDashboard(options: Partial<DashboardOptions> = {}, agent = new AgentStandIn()) {
  const limits = {};
  const server = await createRpcServer({
    listen: "127.0.0.1:0",
    authKey: "",
    agent,
    logger: silentLogger,
    metrics: silentMetrics,
    limits,
  });
  onTestFinished(() => server.close());
  const cluster = await connectSerf({ address: server.address, reconnect: { callWaitMs: 100 } });
  onTestFinished(() => cluster.close());
  const common = { cluster, listen: "127.0.0.1:0", rpcAddress: server.address, pollMs: 20 };
  const dashboard = await startDashboard({ ...common, ...login, ...options });
  onTestFinished(dashboard.close);
  return { agent, server, cluster, ...dashboard };
}

/** Starts a dashboard for a real agent. The caller closes it. */
export function serveDashboardOf(
  access: Parameters<typeof serveAgent>[0],
  options: Partial<DashboardOptions> & { readonly listen: string },
) {
  return serveAgent(access, { ...login, ...options });
}
