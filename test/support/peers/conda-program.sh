#!/bin/sh
# conda-program.sh NAME [VERSION]: downloads a program that Debian lacks from conda-forge into out/cache/peers, unless it
# is there. With a version, the file is NAME-VERSION. Nothing is installed. Fails without micromamba or network.
set -e

peers=$(cd "$(dirname "$0")/../../.." && pwd)/out/cache/peers
target=$peers/$1${2:+-$2}
[ ! -e "$target" ] || exit 0
mkdir -p "$peers"
work=$(mktemp -d "$peers/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
export MAMBA_ROOT_PREFIX="$work/root" CONDA_PKGS_DIRS="$work/packages"
micromamba create --yes --quiet --prefix "$work/env" --override-channels --channel conda-forge --no-deps "$1${2:+==$2}"
mv "$work/env/bin/$1" "$target"
# This takes the folder out of the user's list of environments.
micromamba env remove --yes --quiet --prefix "$work/env" || true
