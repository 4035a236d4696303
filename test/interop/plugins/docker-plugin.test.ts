/** The plugin `docker` on real engines, with requests through the HAProxy of a second agent. */

import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { Agent } from "../../support/agents/agent.ts";
import { requirePeer } from "../../support/peers/peers.ts";
import { useSandbox } from "../../support/sandbox.ts";
import {
  type ContainerMachine,
  canRunEngine,
  isInPath,
  startContainerMachine,
} from "../../support/system/container-machine.ts";
import { waitFor } from "../../support/wait-for.ts";

const dist = join(import.meta.dirname, "../../../dist");
const serf = `node ${dist}/serf.cjs`;
/** Answers with its host name. As process 1, it ignores SIGQUIT and SIGHUP. SIGTERM ends it after 5 seconds. */
const server = `require("http").createServer((_, response) => response.end(os.hostname() + "\\n")).listen(8000);
  process.on("SIGTERM", () => setTimeout(process.exit, 5000))`;
const hasPeers = requirePeer("haproxy") !== undefined && requirePeer("curl") !== undefined;

for (const engine of ["docker", "podman"] as const)
  describe.runIf(hasPeers && (await canRunEngine(engine)))(`on real ${engine}`, () => {
    const sandbox = useSandbox();
    const isDocker = engine === "docker";
    let machine: ContainerMachine;
    let web: Agent;
    const sh = (script: string) => machine.sh(script);
    const run = (name: string, flags: string) =>
      sh(`docker run -d --name ${name} -h ${name} -l serf.service=shop:8000/health ${flags} node node -e '${server}'`);
    const until = (script: string, expected: RegExp) =>
      waitFor(async () => expect(await sh(script)).toMatch(expected), {
        what: script,
        intervalMs: 300,
        witnesses: [web],
      });
    const served = (names: string) =>
      until('curl -sfm 2 "http://127.0.0.1/[1-12]" | sort -u | xargs', new RegExp(`^${names}$`));

    function startAgent(name: string, index: number, args: string[] = [], before: string[] = []) {
      const host = { ...machine, exec: [...machine.exec, "SERF_RESTART_ON_TERMINATE=true", ...before] };
      const place = { bindPort: 7946 + index, rpcPort: 7373 + index };
      return sandbox.startAgent({
        kind: "ours",
        name,
        host,
        place,
        profile: "lan",
        args: [`-data-dir=${name}`, ...args],
      });
    }

    async function startWeb() {
      web = await startAgent(
        "web",
        0,
        [`-join=${machine.address}:7947`],
        ["sh", "-c", 'echo $$ >web.pid; exec "$@"', "-"],
      );
    }

    async function expectNoFailedRequest(during: () => Promise<unknown>) {
      await sh("rm -f enough");
      const codes = sh(
        `until [ -e enough ]; do curl -so /dev/null -m 10 -w '%{http_code}\\n' http://127.0.0.1/ || :; sleep 0.05; done`,
      );
      await during().finally(() => sh("touch enough"));
      expect([...new Set((await codes).split("\n"))]).toEqual(["200"]);
    }

    beforeAll(async () => {
      machine = await startContainerMachine(sandbox, engine);
      await startAgent("lb", 1);
      await startWeb();
      await sh(`${serf} plugin -rpc-addr=127.0.0.1:7374 install haproxy bind=127.0.0.1:80 service=shop`);
      await sh(`${serf} plugin install docker`);
    });

    // The machine ends first: a killed `nsenter` leaves its agent running.
    afterAll(() => machine?.stop());

    afterEach(async () => {
      await sh(`docker ps -aq | xargs -r docker rm -f ${isDocker ? "" : "-t 0"}`);
      await served("");
    });

    test("containers serve at published ports and own addresses, and wrong ones are reported by name", async () => {
      await run("deaf", "-p 9000 -l serf.service=shop:9000/health");
      await run("local", "-p 127.0.0.1::8000");
      await run("any", "-p 8000");
      await run("private", `-p ${machine.address}::8000`);
      await run("host", "--network host");
      await run("own", "--network bridge -l serf.network=back");
      await sh(`docker network create ${isDocker ? "" : "--disable-dns"} back; docker network connect back own`);
      await served("any host own private");
      await until(`${serf} plugin logs docker`, /container deaf: shop fails its check/);
      expect(await sh(`${serf} plugin docker list`)).toMatch(/^local +running .* published only on 127.0.0.1/m);
      const listed = JSON.parse(await sh(`${serf} plugin docker list -format=json`));
      expect(listed[4].instances).toEqual([{ service: "shop", id: "host", address: machine.address, port: 8000 }]);
    });

    test("a container gets requests only while its own health check passes", async () => {
      // Without systemd, Podman runs no health check by itself.
      const check = isDocker ? "" : "docker healthcheck run blue || :";
      await run("blue", "-p 8000 --health-cmd '[ -s /tmp/ok ]' --health-interval 1s --health-retries 1");
      await run("green", "-p 8000");
      await served("green");
      await sh(`docker exec blue sh -c 'echo >/tmp/ok'; ${check}`);
      await served("blue green");
      await sh(`docker exec blue sh -c ': >/tmp/ok'; ${check}`);
      await served("green");
    });

    test("a container leaves while it stops or pauses, returns after a restart, and stays after SIGHUP", async () => {
      await run("blue", "-p 8000 --stop-signal SIGQUIT --stop-timeout 100");
      await run("green", "-p 8000");
      await served("blue green");
      expect(await sh(`docker pause blue >/dev/null; ${serf} plugin docker list`)).not.toMatch(/blue.*shop/);
      await served("green");
      await sh("docker unpause blue");
      await served("blue green");
      await expectNoFailedRequest(async () => {
        // Without a time, Podman's remote client kills at once.
        await Promise.all([sh("docker restart -t 100 green"), served("blue")]);
        await served("blue green");
        await sh("docker kill -s HUP green; docker stop -t 100 blue >/dev/null 2>&1 &");
        await served("green");
      });
      await sh("kill -KILL $(docker inspect -f '{{.State.Pid}}' blue | grep -vx 0)");
      await until("docker inspect -f '{{.State.Status}}' blue", /exited/);
    });

    test.runIf(isDocker)("a container that ignores its stop signal returns", async () => {
      await run("blue", "-p 8000 --stop-signal SIGQUIT --stop-timeout 3");
      await served("blue");
      await sh("docker kill -s QUIT blue");
      await served("");
      await served("blue");
    });

    test.runIf(isDocker)("a container returns when a restart of the engine has restarted it", async () => {
      await run("blue", "-p 8000 --restart always");
      await served("blue");
      await sh("kill $(cat /run/engine.pid)");
      await served("");
      await served("blue");
    });

    test("restarts of the agent and of an engine that keeps its containers cost no request", async () => {
      if (isDocker)
        await sh(`echo '{"live-restore": true}' >/etc/docker/daemon.json; kill -HUP $(cat /run/engine.pid)`);
      // Docker itself interrupts published ports while it rebuilds its firewall rules.
      await run("blue", isDocker ? "--network host --health-cmd : --health-interval 8s" : "-p 8000");
      await served("blue");
      await expectNoFailedRequest(async () => {
        await sh("kill $(cat web.pid)");
        expect(await web.process.exited).toBe(75);
        await startWeb();
        await until(`${serf} plugin list`, /1 instance/);
        await sh("kill $(cat /run/engine.pid)");
        await until(`${serf} plugin logs docker`, /container engine/);
        await until(`${serf} plugin docker list`, /blue/);
        expect(await sh(`${serf} plugin docker list`)).toMatch(/blue +(healthy|running)/);
        await run("green", "-p 8000");
        await served("blue green");
      });
    });

    test.runIf(isDocker && isInPath("docker-compose"))(
      "Compose scales a service without a failed request, and its one-off containers are skipped",
      async () => {
        const shop = {
          image: "node",
          command: ["node", "-e", server],
          ports: ["8000"],
          labels: ["serf.service=shop:8000/health"],
        };
        const scale = async (count: number) => {
          await sh(`docker-compose up -d --scale shop=${count}`);
          await served(`(\\w{12} ?){${count}}`);
        };
        await sh(`echo '${JSON.stringify({ name: "site", services: { shop } })}' >compose.yaml`);
        await scale(1);
        await expectNoFailedRequest(() => scale(3).then(() => scale(2)));
        await sh("docker-compose run -d --service-ports shop");
        expect((await sh(`${serf} plugin docker list`)).match(/^site\S+/gm)).toHaveLength(2);
      },
    );

    test("an agent outside the socket's group is told what to do, and one inside can install the plugin", async () => {
      await sh(
        `chgrp 4242 /run/docker.sock; chmod 660 /run/docker.sock; cp -r ${dist} $(type -P node) /run; chmod -R a+rX /run/dist`,
      );
      const install = async (index: number, groups: string) => {
        const host = {
          ...machine,
          exec: [...machine.exec, "env", "-C", "/", "setpriv", "--reuid=65534", "--regid=65534", groups],
        };
        const place = { bindPort: 7946 + index, rpcPort: 7373 + index };
        await sandbox.startAgent({
          kind: "ours",
          name: "user",
          host,
          place,
          command: ["/run/node", "/run/dist/serf.cjs"],
        });
        return sh(`${serf} plugin -rpc-addr=127.0.0.1:${place.rpcPort} install docker`);
      };
      await expect(install(2, "--clear-groups")).rejects.toThrow(/no permission to open .* -aG docker serf/);
      await install(3, "--groups=4242");
    });
  });
