#!/bin/bash
# bench/deploy-steps.sh [OTHER/dist/serf.cjs]: deploys one container 15 times, and prints the medians of the calls of
# `docker`, and of the time outside the pull, the start and the drain. With another build, the two take turns.
# TRACE=1 also prints the calls of each build's last deploy. Needs root, apt and micromamba. Takes about 2 minutes.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)

if [ -z "${DOCKER_CGROUP-}" ]; then
  "$root/serf" version >/dev/null
  sh "$root/test/deploys/fetch-docker.sh"
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  DOCKER_CGROUP=serf-ts-${folder##*/} "$root/test/engines/isolate" "$folder" bash "$(realpath "$0")" ${1:+"$(realpath "$1")"}
  exit
fi

unset NODE_EXTRA_CA_CERTS DOCKER_CONTEXT DOCKER_CONFIG DOCKER_HOST SERF_RPC_ADDR
export LC_ALL=C
cd "$HOME"
builds=("$root/dist/serf.cjs" "$@")
programs=$root/out/cache/docker
PATH=$programs:$PATH:/usr/sbin:/sbin
image=127.0.0.1:5000/shop
# From the fourth version on, each deploy also removes an old image. Only those deploys are measured.
warmups=3 rounds=15

await() {
  for _ in $(seq 200); do "$@" >/dev/null 2>&1 && return; sleep 0.3; done
  echo "Timed out: $*" >&2
  exit 1
}

start_docker() {
  mkdir -p .docker bin image
  ln -s "$programs/cli-plugins" .docker/cli-plugins
  cp "$programs/busybox" image
  ip link add eth0 up type bridge
  ip address add 10.0.0.1/24 dev eth0
  dockerd --data-root /run/data --storage-driver vfs --cgroup-parent "/$DOCKER_CGROUP" >docker.log 2>&1 &
  echo '{version: 0.1, storage: {inmemory: {}}, http: {addr: "127.0.0.1:5000"}}' >registry.yml
  docker-registry serve registry.yml >/dev/null 2>&1 &
  await docker version
  # The deploys call this wrapper. It logs when each call began and ended. A deploy ends "docker wait" by a signal.
  cat >bin/docker <<END
#!/bin/bash
began=\$EPOCHREALTIME
[ "\$1" != wait ] || { echo "\$began \$began \$*" >>$HOME/calls; exec $programs/docker "\$@"; }
trap 'echo "\$began \$EPOCHREALTIME \$*" >>$HOME/calls' EXIT
$programs/docker "\$@"
END
  chmod +x bin/docker
}

# serf BUILD ARGUMENTS...: runs the command of a build against that build's agent.
serf() { SERF_RPC_ADDR=127.0.0.1:1737$1 node "${builds[$1]}" "${@:2}"; }

start_agent() {
  local service=shop$1 script="node ${builds[$1]} compose-deploy $HOME/srv"
  mkdir -p "srv/$service"
  cat >"srv/$service/compose.yaml" <<END
services:
  web:
    image: $image$1:\${VERSION}
    ports: ["10.0.0.1:20${1}00-20${1}99:8000"]
    labels: { serf.service: "$service:8000/health" }
END
  echo "{\"event_handlers\": [{\"events\": \"run:deploy\", \"script\": \"$script\", \"start_first\": [\"$service\"]}]}" >"$service.json"
  PATH=$HOME/bin:$PATH serf "$1" agent -node=web -bind="10.0.0.1:1794$1" -encrypt="$(serf "$1" keygen)" \
    -rpc-addr="127.0.0.1:1737$1" -data-dir="data$1" -config-file="$service.json" >"$service.log" 2>&1 &
  await serf "$1" members
  serf "$1" plugin install docker >/dev/null 2>&1
}

# publish NAME: only the registry gets the image. Its server starts and stops immediately.
publish() {
  echo "$1" >image/health
  tar -C image -c . | docker import -c 'CMD ["/busybox", "sh", "-c", "trap exit TERM; /busybox httpd -f -p 8000 & wait"]' - "$1"
  docker push "$1"
  docker rmi "$1"
}

# measure BUILD VERSION: prints the number of calls, the whole time, and the time outside the pull and the start, in ms.
measure() {
  publish "$image$1:$2" >/dev/null
  : >calls
  local began=$EPOCHREALTIME
  serf "$1" deploy -node=web -drain=0 "shop$1" "$2" >deploy.log 2>&1 || { cat deploy.log >&2; exit 1; }
  awk -v began="$began" -v ended="$EPOCHREALTIME" -v trace="trace$1" '
    { printf "%5d to %5d ms: %.90s\n", ($1 - began) * 1000, ($2 - began) * 1000, substr($0, index($0, $3)) >trace }
    $3 == "compose" && ($4 == "pull" || $4 == "up") { excluded += $2 - $1 }
    END { printf "%5d ms: the command ends\n", (ended - began) * 1000 >trace }
    END { printf "%d %d %d\n", NR, (ended - began) * 1000, (ended - began - excluded) * 1000 }' <(sort -n calls)
}

median() { cut -d ' ' -f "$2" "figures$1" | tail -n $rounds | sort -n | sed -n "$((rounds / 2 + 1))p"; }

start_docker
for build in "${!builds[@]}"; do start_agent "$build"; done
for version in $(seq $((warmups + rounds))); do
  for build in "${!builds[@]}"; do measure "$build" "$version" >>"figures$build"; done
done
echo "| Build | Calls of docker | Whole deploy | Outside the pull and the start |"
echo "|---|---|---|---|"
for build in "${!builds[@]}"; do
  echo "| ${builds[$build]} | $(median "$build" 1) | $(median "$build" 2) ms | $(median "$build" 3) ms |"
done
[ -z "${TRACE-}" ] || tail -n +1 trace*
