#!/bin/sh
# Installs the programs that tests run against, as root on Debian or a derivative. It removes no package, and neither
# starts nor enables their servers. Arguments go to `apt-get install`. test/support/peers/peers.ts has the same list.
set -e
PATH=$PATH:/usr/sbin:/sbin

missing=
# need PROGRAM PACKAGE...
need() {
  command -v "$1" >/dev/null 2>&1 && return
  shift
  missing="$missing $*"
}

need serf serf
need go golang-go
[ -d /usr/share/gocode/src/github.com/hashicorp/serf ] || missing="$missing golang-github-hashicorp-serf-dev"
need haproxy haproxy
need nginx nginx-light
need dig bind9-dnsutils
need ip iproute2
need nft nftables
need python3 python3
need faketime faketime
need git git
need sudo sudo
need ssh-keygen openssh-client
need openssl openssl
need zsh zsh
need fish fish
need systemd-analyze systemd
need curl curl
need socat socat
need s6-svscan s6
need promtool prometheus
need chromium chromium
need podman podman runc netavark aardvark-dns iptables
need catatonit catatonit
need caddy caddy
need ansible-inventory ansible-core
need jq jq
need nagios4 nagios4-core
# nagios4-core depends on a mail sender. If the machine has none, choose one without a server.
case $missing in *nagios4*) need sendmail msmtp-mta ;; esac

[ -n "$missing" ] || exit 0

if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
  echo "serf-ts: installing needs root and apt-get. These Debian packages are missing:$missing" >&2
  exit 1
fi

echo "serf-ts: installing$missing"
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
  trap 'rm -f "$policy"' EXIT
  trap 'exit 130' HUP INT TERM
  printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod 755 "$policy"
fi
status=0
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-remove --no-install-recommends "$@" $missing || status=$?

# Debian enables new servers for the next boot. Its serf would then run as root and without a key.
for server in serf haproxy nginx prometheus nagios4 caddy; do
  case $missing in *" $server"*)
    systemctl disable "$server" || echo "serf-ts: $server may start at the next boot. Disable it yourself" >&2 ;;
  esac
done
exit "$status"
