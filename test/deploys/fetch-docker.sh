#!/bin/sh
# Unpacks Docker from Debian and Compose from conda-forge into out/cache/docker, unless they are there. Nothing is installed.
set -e

root=$(cd "$(dirname "$0")/../.." && pwd)
target=$root/out/cache/docker
[ ! -e "$target" ] || exit 0
sh "$root/test/support/peers/conda-program.sh" docker-compose
work=$(mktemp -d "$root/out/cache/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
cd "$work"
apt-get download -qq docker.io containerd docker-registry busybox-static
# Debian 13 has the command in a package of its own.
apt-get download -qq docker-cli 2>/dev/null || true
for package in *.deb; do dpkg -x "$package" files; done
mkdir -p docker/cli-plugins
find files/bin files/usr/bin files/usr/sbin -type f -exec cp {} docker ';' 2>/dev/null || true
cp "$root/out/cache/peers/docker-compose" docker/cli-plugins
mv docker "$target"
