#!/bin/sh
# traefik.sh FOLDER: downloads Traefik from conda-forge as FOLDER/traefik, unless it exists. Debian has no package.
# Nothing is installed. Fails without micromamba or network.
set -e

[ ! -e "$1/traefik" ] || exit 0
mkdir -p "$1"
work=$(mktemp -d "$(realpath "$1")/download.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
export MAMBA_ROOT_PREFIX="$work/root" CONDA_PKGS_DIRS="$work/packages"
micromamba create --yes --quiet --prefix "$work/env" --override-channels --channel conda-forge traefik
mv "$work/env/bin/traefik" "$1/traefik"
# This takes the folder out of the user's list of environments.
micromamba env remove --yes --quiet --prefix "$work/env" || true
