/** The user-data of the role serve, and the hardened unit, in a copy of this system that systemd runs. */

import { tmpdir } from "node:os";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SpareSystem } from "../support/system/spare-system.ts";
import { waitFor } from "../support/wait-for.ts";
import { newKey, oldKey, rotation, sh } from "./programs.ts";

let system: SpareSystem;

function run(script: string): string {
  const { status, output } = system.run(`set -e\n${script}`);
  expect(status, output).toBe(0);
  return output.trim();
}

function until(script: string): Promise<string> {
  const journal = { describe: () => run("journalctl --lines 30 --unit 'serf*'") };
  return waitFor(() => run(script), { what: script, deadlineMs: 60_000, intervalMs: 1000, witnesses: [journal] });
}

beforeAll(async () => {
  // The copy starts none of this system's services, and has none of its agents and containers.
  const layer = `${tmpdir()}/system`;
  await sh(`mkdir -p ${layer}; mount -t tmpfs tmpfs ${layer}; mkdir -p ${layer}/{etc/systemd,var/lib,usr/bin,opt/serf-ts}
    cp -r dist deploy ${tmpdir()}/images.tar ${layer}/opt/serf-ts
    cd ${layer}
    for hidden in etc/{systemd/system,serf,fstab,init.d,rc.local,rc{2,3,4,5}.d} var/lib/{serf,containers}; do mknod $hidden c 0 0; done
    cp ${process.execPath} usr/bin/node
    ln -s /opt/serf-ts/dist/serf.cjs usr/bin/serf
    mkdir -p ${layer}-top; mount -t tmpfs tmpfs ${layer}-top; mkdir -p ${layer}-top/etc/systemd/system
    openssl rand -hex 16 >etc/machine-id`);
  system = await SpareSystem.start({ lower: `${layer}-top:${layer}:/`, boots: true });
});

afterAll(() => system?.close());

test("the cloud-init service keeps a rotated key after a restart", async () => {
  run(`mkdir -p /etc/serf/handlers
    echo 'setInterval(() => {}, 1000)' >/etc/serf/handlers/web.mjs
    MASTER=127.0.0.1 KEY=${oldKey} REGISTRY_TOKEN=secret sh /opt/serf-ts/deploy/cloud-init/serve`);
  await until("serf healthcheck");
  for (const step of rotation) run(`serf keys ${step}`);
  run("systemctl restart serf");
  expect(await until("serf keys -list")).toContain(newKey);
});

test("a Podman container that a handler started keeps running, with conmon, when the service restarts", async () => {
  const start = "podman run --detach --name app --restart=always --network none debian:offline sleep 600";
  // Inside another system, Podman has no overlays and no controllers for limits.
  run(`printf '[storage]\\ndriver="vfs"\\nrunroot="/run/storage"\\ngraphroot="/srv/storage"' >/etc/containers/storage.conf
    printf '[engine]\\nruntime="runc"\\n[containers]\\npids_limit=0\\ndefault_ulimits=["nofile=1024:1024","nproc=1024:1024"]' \\
      >/etc/containers/containers.conf
    podman load --input /opt/serf-ts/images.tar
    echo '{"event_handlers": ["user:start=${start}"]}' >/etc/serf/start.json
    systemctl restart serf`);
  await until("serf event start");
  await until("podman ps | grep app");
  const processes = run("podman inspect --format '/proc/{{.State.Pid}} /proc/{{.State.ConmonPid}}' app");
  run(`systemctl restart serf; ls -d ${processes}`);
  expect(run("systemctl is-enabled podman-restart")).toBe("enabled");
});

test("the hardened service answers DNS on port 53 with the capability that the manual names", async () => {
  run(`systemctl disable --now serf; rm -r /etc/systemd/system/serf.service /etc/serf /var/lib/serf
    id serf || useradd --system serf
    cd /opt/serf-ts/deploy
    install -D -m 0644 -t /etc/serf debian/10-package.json
    install -D -m 0644 -t /etc/systemd/system systemd/serf-ts.service
    install -D -m 0644 -t /etc/systemd/system/serf-ts.service.d systemd/hardened.conf
    printf '[Service]\\nAmbientCapabilities=CAP_NET_BIND_SERVICE' >/etc/systemd/system/serf-ts.service.d/override.conf
    echo SERF_NODE_NAME=hardened >/etc/default/serf
    systemctl daemon-reload; systemctl start serf-ts`);
  await until("serf healthcheck");
  run("serf plugin install dns listen=127.0.0.1:53");
  await until("dig +short @127.0.0.1 hardened.node.serf | grep -x 127.0.0.1");
});
