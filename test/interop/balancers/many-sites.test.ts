/** The most sites that one real HAProxy or nginx can have. The tests of a group continue each other. */

import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { createSecureContext } from "node:tls";
import { beforeAll, describe, expect, test } from "vitest";
import { WebServer } from "../../support/network/web.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import { startMachine } from "./balancer-machine.ts";

const names = Array.from({ length: 256 }, (_, index) => `site-${index}`);
const secureContext = createSecureContext();
const last = names.at(-1)!;

function describeManySites(plugin: string, program: string) {
  const sandbox = useSandbox();
  let machine: Awaited<ReturnType<typeof startMachine>>;
  let webs: WebServer[] = [];
  let pools: object[] = [];
  let port = 0;

  async function visit(name: string) {
    const host = `${name}.example`;
    const tls = { servername: host, rejectUnauthorized: false, secureContext };
    const [response] = await once(
      get({ host: "127.0.0.1", port, headers: { host }, agent: false, ...tls }),
      "response",
    );
    return { subject: response.socket.getPeerCertificate().subject.CN, answer: await text(response) };
  }

  beforeAll(async () => {
    webs = await Promise.all(names.map((name) => WebServer.start(name)));
    sandbox.onClose(() => Promise.all(webs.map((web) => web.close())));
    const services = webs.map(
      ({ name, port }) => `-service=${JSON.stringify({ name, port, ...(name === last && { check: {} }) })}`,
    );
    machine = await startMachine(sandbox, plugin, program, "child", [...services, "-event-handler=run:deploy=true"]);
    port = await sandbox.port();
    const addresses = { bind: `127.0.0.1:${port}`, redirect_from: `127.0.0.1:${await sandbox.port()}` };
    const common = machine.certify("common");
    pools = names.map((name) => {
      const path = `${machine.folder}/private/${name}`;
      for (const ending of [".crt", ".key"]) copyFileSync(common + ending, path + ending);
      const host = `${name}.example`;
      return { name, service: name, host, certificate: `${path}.crt`, certificate_key: `${path}.key`, ...addresses };
    });
    machine.certify(last);
  });

  test("each of 256 sites answers by HTTPS", async () => {
    expect(await machine.install(`pools=${JSON.stringify(pools)}`)).toMatch(/^0 .* is running/);
    await machine.until("the last site", async () => (await visit(last)).answer === last);
    for (let first = 0; first < names.length; first += 32) {
      const some = names.slice(first, first + 32);
      expect((await Promise.all(some.map(visit))).map(({ answer }) => answer)).toEqual(some);
    }
    expect((await visit(last)).subject).toBe(`${last}.example`);
  });

  test("one more site is refused", async () => {
    expect(await machine.setPools([...pools, { name: "more", service: "shop" }])).toMatch(/^1 .*pools.* at most 256/);
  });

  test("a deploy succeeds", async () => {
    expect(await machine.command("deploy", "-node=lb", last, "2")).toMatch(/^0 /);
    expect((await visit(last)).answer).toBe(last);
  });

  test("the balancer tests the servers of all sites", async () => {
    await machine.until("all results", async () => {
      expect((await machine.command("plugin", plugin, "reach", "lb")).match(/ routed +yes /g)).toHaveLength(256);
    });
  });
}

for (const plugin of ["haproxy", "nginx"] as const) {
  const program = requirePeer(plugin);
  describe.skipIf(program === undefined)(plugin, () => describeManySites(plugin, program!));
}
