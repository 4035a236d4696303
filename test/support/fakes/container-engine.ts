/** The part of Docker's API that the plugin `docker` uses, on a Unix socket. */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";

export class FakeEngine {
  readonly socket: string;
  /** By name, which is also the ID. */
  readonly containers = new Map<string, ReturnType<typeof describeContainer>>();
  readonly paths: string[] = [];
  /** Other answers, by the path without its version. */
  readonly faults = new Map<string, (response: ServerResponse) => unknown>();
  readonly headers: Record<string, string> = { "Api-Version": "1.52" };
  readonly subscribers: ServerResponse[] = [];
  private history = "";
  private readonly server = createServer(({ url = "" }, response) => this.answer(url, response));

  constructor(socket: string) {
    this.socket = socket;
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.socket), "listening");
  }

  async stop(): Promise<void> {
    await new Promise((resolve) => this.server.close(resolve).closeAllConnections());
  }

  /** Adds a container that has run for a minute, without an event. Its port 8000 is published. */
  add(name: string, labels: Record<string, string> = {}) {
    const container = describeContainer(this.containers.size, { "serf.service": "shop:8000/health", ...labels });
    this.containers.set(name, container);
    return container;
  }

  emit(Action: string, ID: string, Attributes: Record<string, string> = {}, agoMs = 0): void {
    const line = `${JSON.stringify({ Action, Actor: { ID, Attributes }, timeNano: (Date.now() - agoMs) * 1e6 })}\n`;
    this.history += line;
    for (const subscriber of this.subscribers) subscriber.write(line);
  }

  private answer(url: string, response: ServerResponse): unknown {
    const [whole = "", query = ""] = url.split("?");
    this.paths.push(whole);
    const path = whole.replace(`/v${this.headers["Api-Version"]}`, "");
    if (this.faults.has(path)) return this.faults.get(path)!(response);
    if (path === "/_ping") return response.writeHead(200, this.headers).end("OK");
    if (path === "/events") {
      this.subscribers.push(response);
      return response.write(`\n${query.includes("since=") ? this.history : ""}`);
    }
    const list = () =>
      [...this.containers].map(([Id, { Config }]) => ({ Id, Names: ["/link/alias", `/${Id}`], Labels: Config.Labels }));
    const found = path === "/containers/json" ? list().reverse() : this.containers.get(path.split("/")[2]!);
    return response.writeHead(found ? 200 : 404).end(JSON.stringify(found));
  }
}

function describeContainer(index: number, Labels: Record<string, string>) {
  const Created = new Date(Date.now() - 60_000 + index).toISOString();
  return {
    Created,
    State: { Status: "running", StartedAt: Created, Health: { Status: "" } },
    Config: { Labels, StopSignal: "", StopTimeout: 10 },
    HostConfig: { NetworkMode: "default" },
    NetworkSettings: {
      Ports: { "8000/tcp": [{ HostIp: "0.0.0.0", HostPort: String(32_000 + index) }], "9000/tcp": null },
      Networks: {
        front: { IPAddress: "172.18.0.2" },
        back: { IPAddress: "172.19.0.2" },
        six: { GlobalIPv6Address: "fd00::2" },
      },
    },
  };
}
