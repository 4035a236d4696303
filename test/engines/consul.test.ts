/** An agent in the LAN pool of a Consul server, as docs/guides/MIGRATING.md starts it. */

import { tmpdir } from "node:os";
import { afterAll, expect, test } from "vitest";
import { jsonFile, launch, newKey, oldKey, rotation, sh, until } from "./programs.ts";

const serf = "node dist/serf.cjs";
const config = jsonFile("consul", { disable_update_check: true, encrypt: oldKey });
const consul = launch(`consul agent -server -bootstrap -node=consul -bind=127.0.0.1 -config-file=${config}
  -data-dir=${tmpdir()}/consul`);
const startWatcher = () =>
  launch(`env SERF_ENCRYPT_KEY=${oldKey} ${serf} agent -node=watcher -bind=127.0.0.1 -tag role=node -tag dc=dc1
    -data-dir=${tmpdir()}/watcher -retry-join=127.0.0.1:8301 -retry-interval=1s`);
let watcher = startWatcher();

afterAll(() => Promise.all([watcher.kill(), consul.kill()]));

test("an agent joins an encrypted Consul LAN pool, and its dashboard lists the server", async () => {
  await until("consul members", /^watcher .* alive/m, consul, watcher);
  await until("consul catalog nodes", /^watcher /m, consul);
  await sh(`${serf} plugin install dashboard read_only=true`);
  await until("curl -fsS http://127.0.0.1:7380/v1/members?status=alive", /"name": ?"consul"/, watcher);
});

test("an agent rejoins a Consul LAN pool after consul keyring has rotated the key", async () => {
  for (const step of rotation) await sh(`consul keyring ${step}`);
  watcher.signal("SIGINT");
  expect(await watcher.exited).toBe(0);
  await until("consul members", /^watcher .* left/m, consul);
  watcher = startWatcher();
  await until("consul members", /^watcher .* alive/m, consul, watcher);
  expect(await sh("consul keyring -list")).toContain(`${newKey} [2/2]`);
});
