#!/bin/bash
# bench/deploy.sh: replaces one container under load, by `serf deploy` behind HAProxy and by Compose in two ways behind
# Traefik, and prints the failed requests. Needs root, haproxy, apt and micromamba. Takes about 10 minutes.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)

if [ -z "${DOCKER_CGROUP-}" ]; then
  "$root/serf" version >/dev/null
  sh "$root/test/deploys/fetch-docker.sh"
  sh "$root/test/support/peers/conda-program.sh" traefik
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  DOCKER_CGROUP=serf-ts-${folder##*/} "$root/test/engines/isolate" "$folder" bash "$0"
  exit
fi

unset NODE_EXTRA_CA_CERTS DOCKER_CONTEXT DOCKER_CONFIG DOCKER_HOST SERF_RPC_ADDR
cd "$HOME"
mkdir -p bin .docker srv/shop plain
ln -s "$root/dist/serf.cjs" bin/serf
ln -s "$root/out/cache/docker/cli-plugins" .docker/cli-plugins
PATH=$HOME/bin:$root/out/cache/docker:$root/out/cache/peers:$PATH:/usr/sbin:/sbin
# No registry runs, so no figure includes a download.
image=127.0.0.1:5000/shop

await() {
  for _ in $(seq 200); do "$@" >/dev/null 2>&1 && return; sleep 0.3; done
  echo "Timed out: $*" >&2
  exit 1
}

start_docker() {
  ip link add eth0 up type bridge
  ip address add 10.0.0.1/24 dev eth0
  dockerd --data-root /run/data --storage-driver overlay2 --cgroup-parent "/$DOCKER_CGROUP" >docker.log 2>&1 &
  await docker version
}

# The tag of an image begins with its behaviour in deploy/app.mjs.
build_images() {
  mkdir -p image/bin
  cp "$(command -v node)" image/bin
  cp "$root/bench/deploy/app.mjs" image
  ldd image/bin/node | grep -o '/[^ ]*' | xargs cp -L --parents -t image
  tar -C image -c . | docker import -c 'CMD ["/bin/node", "/app.mjs"]' -c 'EXPOSE 8000' - base
  docker create --name base base
  for tag in works-1 works-2 works-3 errs-4 exits-5; do docker commit -c "ENV BEHAVIOUR=${tag%-*}" base "$image:$tag"; done
  docker rm base
}

# The first block of the language in the guide.
in_guide() { awk -v start="\`\`\`$1" '$0 == start { on = 1; next } on && /^```/ { exit } on' "$root/docs/guides/DEPLOY.md"; }

start_serf() {
  in_guide yaml | sed "s#image: shop#image: $image#" >srv/shop/compose.yaml
  in_guide json | sed "s#/srv#$HOME/srv#" >deploy.json
  serf agent -node=web-1 -bind=10.0.0.1 -encrypt="$(serf keygen)" -data-dir=data -config-file=deploy.json >agent.log 2>&1 &
  await serf members
  serf plugin install docker
  serf plugin install haproxy bind=127.0.0.1:8080 service=shop
}
deploy_serf() { serf deploy -node web-1 shop "$1"; }

start_compose() {
  serf leave
  docker ps --all --quiet | xargs docker rm --force
  cat >plain/compose.yaml <<END
services:
  shop:
    image: $image:\${VERSION}
    labels: { traefik.http.routers.shop.rule: PathPrefix("/") }
END
  traefik --entrypoints.web.address=127.0.0.1:8080 --providers.docker=true \
    --global.checknewversion=false --global.sendanonymoususage=false >traefik.log 2>&1 &
}
deploy_compose() { VERSION=$1 docker compose --project-directory plain up -d; }

# The best that Compose and Traefik do with a script: Traefik uses only healthy containers, and /drain fails the check.
start_script() {
  cat >>plain/compose.yaml <<'END'
    healthcheck:
      test: [CMD, /bin/node, -e, "http.get('http://127.0.0.1:8000', (r) => process.exit(+(r.statusCode > 200 || fs.existsSync('/drain'))))"]
      interval: 1s
      start_period: 10s
      retries: 1
END
  deploy_compose works-3 2>&1
}
deploy_script() {
  local old compose=(env "VERSION=$1" docker compose --project-directory plain)
  old=$("${compose[@]}" ps --quiet)
  if ! "${compose[@]}" up --wait --no-recreate --scale shop=2; then
    "${compose[@]}" ps --all --quiet | grep -v "$old" | xargs docker rm --force
    return 1
  fi
  docker exec "$old" /bin/node -e "fs.writeFileSync('/drain', '')"
  # The script cannot see in-flight requests, so it waits as long as the longest takes.
  sleep 15
  docker rm --force "$old"
}

# settle TOOL TAG: brings up a version that works, before a measurement.
settle() {
  "deploy_$1" "$2" >settle.log 2>&1 || { cat settle.log >&2; exit 1; }
  await curl --fail --max-time 3 127.0.0.1:8080
  sleep 3
}

# measure TOOL TAG [long]: the load lasts from 1 second before the command until 15 seconds after it.
measure() {
  local load began tenths status=0
  node "$root/bench/deploy/load.mjs" ${3-} >figures &
  load=$!
  await grep -q started figures
  sleep 1
  began=$(date +%s%N)
  "deploy_$1" "$2" >deploy.log 2>&1 || status=$?
  tenths=$((($(date +%s%N) - began) / 100000000))
  sleep 15
  kill $load
  wait $load
  echo "$1, ${2%-*}: $(tail -n 1 figures). The command exits with $status after $((tenths / 10)).$((tenths % 10)) s"
}

start_docker
build_images >/dev/null
for tool in serf compose script; do
  "start_$tool" >/dev/null
  settle $tool works-1
  measure $tool works-2
  measure $tool works-3 long
  for broken in errs-4 exits-5; do
    settle $tool works-3
    measure $tool $broken
  done
done
