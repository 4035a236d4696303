#!/bin/sh
# Unpacks the Docker of Debian unstable into out/cache/newest-docker, unless it is there. Nothing is installed.
set -e

root=$(cd "$(dirname "$0")/../.." && pwd)
target=$root/out/cache/newest-docker
[ ! -e "$target" ] || exit 0
mkdir -p "$root/out/cache"
work=$(mktemp -d "$root/out/cache/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
. "$root/test/support/peers/debian-suites.sh"
cd "$work"
use_suites sid
apt-get download -qq docker.io docker-cli containerd
for package in *.deb; do dpkg -x "$package" files; done
mkdir docker
find files/usr/bin files/usr/sbin -type f -exec cp {} docker ';'
mv docker "$target"
