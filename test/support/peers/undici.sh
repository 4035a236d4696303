#!/bin/sh
# Downloads two versions of undici into out/cache/peers, unless they are there. Programs install its dispatchers, or its `fetch`.
set -e

folder=$(cd "$(dirname "$0")/../../.." && pwd)/out/cache/peers/undici
! grep -qs undici-8 "$folder/package-lock.json" || exit 0
mkdir -p "$folder"
cd -P "$folder"
npm install --prefix . --ignore-scripts --no-audit --no-fund undici-7@npm:undici@7.30.5 undici-8@npm:undici@8.14.1
