/** The plugin check beside real agents: a service that hangs while its agent lives leaves HAProxy and DNS, and comes back. */

import { Resolver } from "node:dns/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { askAgent, fastest } from "../../support/agents/ask-agent.ts";
import { loopback } from "../../support/network/loopback.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { waitFor } from "../../support/wait-for.ts";

describe.skipIf(requirePeer("haproxy") === undefined)("the check plugin with HAProxy and DNS", () => {
  const sandbox = useSandbox();
  const servers: Server[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) {
      server.close();
      server.closeAllConnections();
    }
  });

  /** Answers with its name, unless it hangs. */
  async function startService(name: string) {
    const service = { hangs: false, port: 0 };
    const server = createServer((_, response) => void (service.hangs || response.end(name)));
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, loopback, resolve));
    service.port = (server.address() as AddressInfo).port;
    return service;
  }

  async function plugin(agent: Agent, ...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await askAgent(agent, "plugin", ...words);
    expect([code, stderr.replace(/^Installing .*\n/, "")], stdout).toEqual([0, ""]);
    return stdout;
  }

  test("a hanging service is removed from HAProxy and DNS while its agent stays alive, and later returns", async () => {
    const balancer = await sandbox.startAgent({ kind: "ours", name: "lb" });
    // An agent that is killed leaves its HAProxy behind.
    sandbox.onClose(() => balancer.leave());
    const services = [await startService("web1"), await startService("web2")] as const;
    const [httpPort, dnsPort] = [await sandbox.port(), await sandbox.port()];
    const web = ({ port }: { readonly port: number }) => ["-tag=role=web", `-tag=port=${port}`];
    const [web1] = await Promise.all([
      sandbox.startAgent({ kind: "ours", name: "web1", join: [balancer], args: web(services[0]) }),
      sandbox.startAgent({ kind: fastest, name: "web2", join: [balancer], args: web(services[1]) }),
      plugin(balancer, "install", "haproxy", `bind=${loopback}:${httpPort}`, "tag=role=web"),
    ]);
    const check = { http: `http://${loopback}:${services[0].port}/health`, interval: "500ms", timeout: "500ms" };
    await plugin(web1, "install", "check", `checks=${JSON.stringify(check)}`);
    expect(await plugin(balancer, "install", "dns", `listen=${loopback}:${dnsPort}`)).toContain(
      "Note: This agent forgets its plugins when it restarts. To keep them, start it with -plugin-dir or -config-dir.",
    );
    const resolver = new Resolver();
    resolver.setServers([`${loopback}:${dnsPort}`]);
    const ask = async () =>
      (await fetch(`http://${loopback}:${httpPort}`, { signal: AbortSignal.timeout(500) })).text();
    const reached = async () => ({
      byHttp: [...new Set([await ask(), await ask(), await ask()])].sort(),
      byDns: (await resolver.resolveSrv("web.role.serf")).map(({ name }) => name.replace(".node.serf", "")).sort(),
    });
    const expectReached = (...names: readonly string[]) =>
      waitFor(async () => expect(await reached()).toEqual({ byHttp: names, byDns: names }), {
        what: `only ${names.join(" and ")} to get requests`,
        witnesses: [balancer],
      });
    await expectReached("web1", "web2");

    services[0].hangs = true;
    await expectReached("web2");
    expect(await balancer.statusOf("web1")).toBe("alive");
    expect(await plugin(web1, "check", "status")).toMatch(
      /^Check .*\n127\.0\.0\.1:\d+\/health +down +\S+ +check=down +no answer in 500 ms\n$/,
    );
    const [status] = JSON.parse(await plugin(web1, "check", "status", "-format=json"));
    expect(status).toMatchObject({ state: "down", tag: "check=down", result: "no answer in 500 ms" });

    services[0].hangs = false;
    await expectReached("web1", "web2");

    expect((await askAgent(web1, "maint", "-enable")).code).toBe(0);
    await expectReached("web2");
    expect((await askAgent(web1, "maint", "-disable")).code).toBe(0);
    await expectReached("web1", "web2");
  });
});
