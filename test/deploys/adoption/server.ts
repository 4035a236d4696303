/** The machine of the guide's example: a private registry, and an agent that runs as the user serf. */

import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { jsonFile, launch, sh, until } from "../../engines/programs.ts";
import { build, image, inGuide, startEngine } from "../machine.ts";

export const registry = "127.0.0.1:5001";

/** The user "shop" with the password "secret". */
const account = "shop:$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
/** As many tools do, this one refuses a schema that is newer than its version. */
const migrate = `#!/bin/sh
[ "$1" != down ] || { echo 1.1 >/db/schema; exit; }
[ "$RELEASE $(cat /db/schema)" != "1.1 1.2" ] || { echo unknown schema; exit 1; }
echo $RELEASE >/db/schema`;

export async function startServer(): Promise<void> {
  await startEngine();
  await Promise.all([publishShop(), buildNginx(), startAgentAsUser()]);
}

/** Only root is logged in, and only the registry has the images. */
async function publishShop(): Promise<void> {
  const path = `${tmpdir()}/accounts`;
  writeFileSync(path, account);
  writeFileSync(`${tmpdir()}/image/migrate`, migrate, { mode: 0o755 });
  const auth = { htpasswd: { realm: "shop", path } };
  const config = { version: "0.1", storage: { inmemory: {} }, http: { addr: registry }, auth };
  const server = launch(`docker-registry serve ${jsonFile("private", config)}`);
  await Promise.all(["db", "1.1", "1.2"].map((tag) => build(tag)));
  await until(`echo secret | tee ~/token | docker login -u shop --password-stdin ${registry}`, /Succeeded/, server);
  await sh(`for tag in 1.1 1.2; do
    docker tag ${image}:$tag ${registry}/shop:$tag; docker push ${registry}/shop:$tag
    docker rmi ${image}:$tag ${registry}/shop:$tag
  done`);
}

async function buildNginx(): Promise<void> {
  await sh(`mkdir -p ~/nginx/{etc,run,var/{lib,log}/nginx}; cd ~/nginx; nginx=$(command -v nginx)
    cp --parents --dereference $nginx $(ldd $nginx | grep -o '/[^ ]*') .
    echo root:x:0:0::/: >etc/passwd; echo root:x:0: >etc/group
    tar -c . | docker import -c 'CMD ["nginx", "-c", "/nginx.conf"]' - nginx`);
}

/** The user gets copies of the programs, because it may be unable to enter the clone. */
async function startAgentAsUser(): Promise<void> {
  const [bin, home] = ["/usr/local/sbin", "/var/lib/adoption"];
  await sh(`mount -t tmpfs tmpfs /srv; mount -t tmpfs tmpfs ${bin}
    cp -r "$(dirname "$SERF_TS_COMMAND")" /opt/serf; ln -s "/opt/serf/$(basename "$SERF_TS_COMMAND")" ${bin}/serf
    cp "$(command -v docker)" "${process.execPath}" ${bin}
    id serf || useradd --system --user-group serf; usermod --home ${home} serf
    mkdir -p ${home}/.docker; cp -rL "$DOCKER_CONFIG/cli-plugins" ${home}/.docker; chown -R serf: ${home}
    chgrp serf /run/docker.sock
    echo 80 >/proc/sys/net/ipv4/ip_unprivileged_port_start`);
  writeFileSync(`${home}/deploy.json`, inGuide("json"));
  const agent = launch(`env -i -C / HOME=${home} PATH=${bin}:/usr/sbin:/usr/bin
    setpriv --reuid serf --regid serf --init-groups serf agent -node=web-1 -bind=10.0.0.1 -data-dir=${home}/data
    -config-file=${home}/deploy.json -encrypt=${await sh("serf keygen")}`);
  await until("serf members", /web-1/, agent);
  await sh(inGuide("sh"));
}
