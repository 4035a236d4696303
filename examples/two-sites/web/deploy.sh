#!/bin/sh
# Starts new containers of a service beside its old ones, and removes these after the cutover. With Docker, write docker for podman.
set -e
read -r version
service=$SERF_RUN_SERVICE
case $service in shop | blog) ;; *) echo "unknown service $service"; exit 1 ;; esac
image=$service:$version
# With a registry, pull here.
podman image inspect "$image" >/dev/null

numbers=$(podman ps --all --filter "name=^$service-[0-9]+$" --format '{{.Names}}' | sed 's/.*-//' | sort -n)
last=$(echo "${numbers:-0}" | tail -n 1)
new=
for _ in ${numbers:-first}; do
  last=$((last + 1))
  name=$service-$last
  podman run --detach --name "$name" --hostname "$name.$(hostname)" --publish 8000 "$image" >/dev/null
  new="$new $name"
done

# With exit code 1, the old containers still serve.
serf cutover >/dev/null || { [ $? != 1 ] || podman rm --force $new >/dev/null; exit 1; }
for number in $numbers; do podman rm --force "$service-$number" >/dev/null; done
