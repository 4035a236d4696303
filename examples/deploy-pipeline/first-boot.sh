#!/bin/sh
# Starts a machine in a network namespace: gives it an /etc, a /srv, a /run and a /var/lib of its own, and runs the
# command. Needs a mount namespace of its own. usage: first-boot.sh FOLDER MACHINE COMMAND...
set -eu
own="$1/machines/$2"
mkdir -p "$own/etc" "$own/srv"
cp -a /etc/. "$own/etc"
rm -rf "$own/etc/serf"
mount --bind "$own/etc" /etc
mount --bind "$own/srv" /srv
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
cat "$1/hosts" >/etc/hosts
shift 2
exec "$@"
