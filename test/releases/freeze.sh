#!/usr/bin/env bash
# `test/releases/freeze.sh VERSION`: lets a release write test/fixtures/stored/VERSION, which stored-data.test.ts opens.
# It needs root, HAProxy, nginx, and the build that `npm test -- releases` has left in out/cache/releases.
# The release runs in namespaces of its own, so its files get no path, name or port of this machine.
set -euo pipefail
[[ $$ == 1 ]] || exec unshare --mount --net --uts --pid --kill-child --mount-proc bash "$0" "$@"
root=$(realpath "$(dirname "$0")/../..")
target=$root/test/fixtures/stored/$1

hostname web
ip link set lo up
mount -t tmpfs none /mnt
cp -r "$root"/out/cache/releases/"$1"-*/dist /mnt/dist
echo frozen-boot >/mnt/boot
mount --bind /mnt/boot /proc/sys/kernel/random/boot_id
mkdir -p /mnt/frozen/source
cd /mnt/frozen

export SERF_RPC_ADDR=127.0.0.1:17001
serf() { node /mnt/dist/serf.cjs "$@"; }
first_key=AQEBAQEBAQEBAQEBAQEBAQ== second_key=AgICAgICAgICAgICAgICAg==
state=(-data-dir=/mnt/frozen/data -snapshot=/mnt/frozen/snapshot -tags-file=/mnt/frozen/tags -encrypt=$first_key)

# This plugin declares its instance only once, so after a restart the instance comes from the saved state.
cat >source/index.mjs <<'END'
import { existsSync, writeFileSync } from "node:fs";
export const plugin = { name: "source", description: "Declares an instance", options: {}, async start(context) {
  const mark = `${await context.dataDirectory()}/started`;
  if (!existsSync(mark)) await context.services.set([{ name: "wiki", port: 17012, url: "http://127.0.0.1:17012/" }]);
  writeFileSync(mark, "");
  return {};
} };
END

node /mnt/dist/serf.cjs agent -node=web -bind=127.0.0.1:17000 -rpc-addr=$SERF_RPC_ADDR "${state[@]}" \
  '-event-handler=run:deploy=echo deployed' '-event-handler=run:job=echo worked' >/mnt/log &
agent=$!
serf agent -node=peer -bind=127.0.0.1:17002 -rpc-addr=127.0.0.1:17003 -encrypt=$first_key -retry-join=127.0.0.1:17000 \
  -retry-interval=1s >/dev/null &
until serf members 2>/dev/null | grep -q peer; do sleep 1; done

serf tags -set role=web
serf keys -install=$second_key
serf plugin install dashboard listen=127.0.0.1:17004
serf plugin install dns listen=127.0.0.1:17005
serf plugin install hosts file=/mnt/frozen/hosts
serf plugin install template 'templates=[{"text": "{{#each alive}}{{word name}} {{/each}}", "destination": "/mnt/frozen/names"}]'
serf plugin install monitoring prometheus_file=/mnt/frozen/targets.json
serf plugin install check 'checks={"command": "true"}'
serf plugin install process 'programs=[{"name": "idle", "command": ["sleep", "600"]}]'
serf plugin install webhook 'urls=[{"url": "http://127.0.0.1:17006/", "events": ["outage"]}]'
serf plugin install /mnt/frozen/source
serf register '{"name": "shop", "port": 17010, "check": {"command": "true"}}'
serf register '{"name": "blog", "port": 17011, "url": "http://127.0.0.1:17011/"}'
serf wait -service=shop
serf run -node=web job
serf deploy -drain=0 shop 1.2
serf plugin install haproxy 'pools=[{"name": "shop", "tag": "role=web", "port": 17010, "bind": ["127.0.0.1:17007"]}]'
serf plugin install nginx 'pools=[{"name": "shop", "tag": "role=web", "port": 17010, "bind": ["127.0.0.1:17008"]}]'
# A disabled plugin does not convert its files, so they can be older than the rest.
serf plugin disable nginx
serf event greeting hello
serf maint -enable -service=blog -reason=import
serf maint -enable -reason=disk
# Plugins save some of their state only after a delay.
sleep 5
kill -TERM $agent
wait $agent || true

find . \( -type s -o -name '*.log' -o -name '*.pid' \) -delete
rm -rf "$target"
mkdir -p "$target"
cp -r . "$target"
