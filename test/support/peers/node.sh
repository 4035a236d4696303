#!/bin/sh
# node.sh VERSION: downloads that major version of Node.js from conda-forge into out/cache/peers/node-VERSION, unless it
# is there. Nothing is installed. Fails without micromamba or network.
set -e

peers=$(cd "$(dirname "$0")/../../.." && pwd)/out/cache/peers
target=$peers/node-$1
[ ! -e "$target" ] || exit 0
mkdir -p "$peers"
work=$(mktemp -d "$peers/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
export MAMBA_ROOT_PREFIX="$work/root" CONDA_PKGS_DIRS="$work/packages"
micromamba create --yes --quiet --prefix "$work/env" --override-channels --channel conda-forge "nodejs=$1"
mkdir "$work/node"
mv "$work/env/bin" "$work/env/lib" "$work/node"
mv "$work/node" "$target"
# This takes the folder out of the user's list of environments.
micromamba env remove --yes --quiet --prefix "$work/env" || true
