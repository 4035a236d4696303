#!/bin/sh
# Downloads npm 9.2.0, which Debian 12 and 13 have, into out/cache/peers, unless it is there.
set -e

folder=$(cd "$(dirname "$0")/../../.." && pwd)/out/cache/peers/npm-9
[ ! -e "$folder/package-lock.json" ] || exit 0
mkdir -p "$folder"
cd -P "$folder"
npm install --prefix . --ignore-scripts --no-audit --no-fund npm@9.2.0
