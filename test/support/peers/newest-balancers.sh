#!/bin/sh
# newest-balancers.sh FOLDER: extracts the newest HAProxy and nginx that Debian offers, with their libraries, into FOLDER, unless it exists.
# FOLDER/haproxy and FOLDER/nginx run them. Nothing is installed. Fails without apt-get or network.
set -e

. "$(dirname "$0")/debian-suites.sh"
folder=$(realpath -m "$1")
[ ! -e "$folder" ] || exit 0
mkdir -p "$(dirname "$folder")"
work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir apt debs root no-certificates
printf 'Package: haproxy nginx\nPin: release a=experimental\nPin-Priority: 500\n' >apt/preferences
use_suites sid experimental
(cd debs && apt-get download -q haproxy nginx libc6 libcrypt1 libgcc-s1 libjemalloc2 liblua5.4-0 \
  libopentracing-c-wrapper0t64 libopentracing1 libpcre2-8-0 libssl3t64 libstdc++6 libzstd1 zlib1g)
for deb in debs/*.deb; do dpkg -x "$deb" root; done

loader=$(find root/usr/lib -name 'ld-linux*' -type f | head -n 1)
libraries=$(dirname "$loader")
for program in haproxy nginx; do
  # The system's own loader is too old for them. HAProxy starts itself again by its name when it reloads.
  printf '#!/bin/sh\nhere=${0%%/*}\nexec "$here/%s" --argv0 "$0" --library-path "$here/%s" "$here/%s" "$@"\n' \
    "$loader" "$libraries" "root/usr/sbin/$program" >"$program"
  chmod 755 "$program"
done
# Reading the system's certificates takes two thirds of each start of HAProxy, and no test uses them.
sed -i 's|^exec |SSL_CERT_DIR=$here/no-certificates &|' haproxy
rm -rf apt debs
chmod 755 .
mv "$work" "$folder"
