#!/bin/sh
# Unpacks Debian's package of HashiCorp Serf into out/cache/peers, unless it is installed. Needs no root, and changes
# nothing outside the clone.
set -e

peers=$(cd "$(dirname "$0")/.." && pwd)/out/cache/peers
grep -qsF 'hashicorp/serf/serf.Create' "$peers/serf" /usr/bin/serf && exit
command -v apt-get >/dev/null || exit 0

echo "serf-ts: downloading HashiCorp Serf into $peers ..." >&2
mkdir -p "$peers"
work=$(mktemp -d "$peers/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
cd "$work"
mkdir -p lists/partial
cat >apt.conf <<END
#clear APT::Update;
Dir::Cache "$work";
Acquire::Languages "none";
Acquire::Retries "0";
Acquire::http::Timeout "10";
APT::Sandbox::User "$(id -un)";
END
apt() { apt-get -c apt.conf -q "$@" >>log 2>&1; }

# The machine's package lists can be missing or outdated.
own_lists=-oDir::State::lists=$work/lists
if apt download serf || { apt "$own_lists" update && apt "$own_lists" download serf; }; then
  dpkg -x serf_*.deb root
  mv root/usr/bin/serf "$peers/serf"
else
  echo "serf-ts: cannot download HashiCorp Serf: $(tail -n 1 log)" >&2
  exit 1
fi
