/** deploy/nomad on a server and two clients, without Consul. Each client has its own network and its own Docker. */

import { tmpdir } from "node:os";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { RunningProcess } from "../support/system/processes.ts";
import { image, jsonFile, launch, newKey, oldKey, rotation, sh, startDocker, until } from "./programs.ts";

const job = "deploy/nomad/serf.nomad.hcl";
const server = "10.80.0.1";
const servers: RunningProcess[] = [];

function startNomad(name: string, address: string, role: object, inside = ""): void {
  const config = jsonFile(name, {
    name,
    data_dir: `${tmpdir()}/${name}`,
    advertise: { http: address, rpc: address, serf: address },
    disable_update_check: true,
    consul: { auto_advertise: false, server_auto_join: false, client_auto_join: false },
    ...role,
  });
  servers.push(launch(`${inside} nomad agent -config ${config}`));
}

async function startClient(name: string, address: string): Promise<void> {
  const inside = `nsenter --net=/run/netns/${name}`;
  await sh(`ip netns add ${name}
    ip link add ${name} up master nomad type veth peer name eth0 netns ${name}
    ${inside} sh -ec 'ip link set lo up; ip link set eth0 up; ip address add ${address}/24 dev eth0'`);
  const { daemon, host } = await startDocker(name, "--bridge none --iptables=false", inside);
  servers.push(daemon);
  await sh(`docker save ${image} | docker --host ${host} load`);
  const client = {
    enabled: true,
    servers: [server],
    network_interface: "eth0",
    cpu_total_compute: 2000,
    // These would ask the metadata addresses of clouds, and other servers.
    options: { "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean,vault,consul" },
  };
  const plugin = [{ docker: [{ config: [{ endpoint: host, gc: [{ image: false }] }] }] }];
  startNomad(name, address, { client, plugin }, `${inside} unshare --uts sh -c 'hostname $0; exec "$@"' ${name}`);
}

/** These three return parts of shell commands. */
const docker = (client: string) => `docker --host unix:///run/${client}.sock`;
const container = (client: string) => `$(${docker(client)} ps --quiet)`;
const serf = (client: string) => `${docker(client)} exec ${container(client)} serf`;

async function expectRotatedCluster(): Promise<void> {
  await until(`${serf("one")} keys -list`, new RegExp(`\n\n${newKey} +\\[2/2\\]$`), ...servers);
  expect(await sh(`${serf("one")} plugin list`)).toMatch(/^hosts /m);
}

beforeAll(async () => {
  await sh(`ip link add nomad up type bridge; ip address add ${server}/24 dev nomad`);
  // Docker makes its host drop the packets of other bridges.
  await sh("iptables --append FORWARD --in-interface nomad --jump ACCEPT");
  startNomad("server", server, { server: { enabled: true, bootstrap_expect: 1, heartbeat_grace: "5m" } });
  await Promise.all([startClient("one", "10.80.0.2"), startClient("two", "10.80.0.3")]);
  await until("nomad node status | grep -c ready", /^2$/, ...servers);
});

afterAll(() => Promise.all(servers.map((one) => one.kill())));

test("without the variable that has the key, Nomad starts no agent", async () => {
  await sh(`nomad job run -detach ${job}`);
  await until("nomad operator api /v1/job/serf/allocations", /Missing: nomad\.var\.block/, ...servers);
  expect(await sh(`echo ${container("one")} ${container("two")}`)).toBe("");
});

test("agents read their key from a Nomad variable, and neither the job nor the container shows it", async () => {
  await sh(`echo ${oldKey} | nomad var put nomad/jobs/serf encrypt_key=-`);
  await until(`${serf("one")} keys -list`, new RegExp(`${oldKey} +\\[2/2\\]`), ...servers);
  expect(await sh(`nomad job inspect serf; ${docker("one")} inspect ${container("one")}`)).not.toContain(oldKey);
});

test("a rotated key and a plugin survive nomad alloc restart", async () => {
  for (const step of rotation) await sh(`${serf("one")} keys ${step}`);
  await sh(`${serf("one")} plugin install hosts file=/var/lib/serf/hosts`);
  const before = await sh(`echo ${container("one")}`);
  await sh(`nomad alloc restart $(${docker("one")} exec ${before} printenv NOMAD_ALLOC_ID)`);
  await until(`echo ${container("one")}`, new RegExp(`^(?!${before})\\w+$`));
  await expectRotatedCluster();
});

test("a rotated key and a plugin survive an update of the Nomad job", async () => {
  for (const client of ["one", "two"]) await sh(`${docker(client)} tag ${image} serf-ts:next`);
  await sh(`nomad job run -detach -var image=serf-ts:next ${job}`);
  for (const client of ["one", "two"]) await until(`${docker(client)} ps`, /serf-ts:next/, ...servers);
  await expectRotatedCluster();
  await sh("nomad job stop -detach serf");
  await until(`echo ${container("one")} ${container("two")}`, /^$/);
});
