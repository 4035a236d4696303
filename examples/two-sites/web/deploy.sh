#!/bin/sh
# Replaces this machine's containers of a service, or starts its first. With Docker, write docker for podman.
set -e
read -r version
service=$SERF_RUN_SERVICE
case $service in shop | blog) ;; *) echo "unknown service $service"; exit 1 ;; esac
image=$service:$version
# With a registry, pull here. If the image is missing, the old containers stay.
podman image inspect "$image" >/dev/null

names=$(podman ps --all --filter "name=^$service-[0-9]+$" --format '{{.Names}}')
for name in ${names:-$service-1}; do
  [ -z "$names" ] || podman rm --force "$name" >/dev/null
  podman run --detach --name "$name" --hostname "$name.$(hostname)" --publish 8000 "$image" >/dev/null
done
