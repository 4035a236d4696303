name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step: [package, quick, slow, docker, upgrade]
    # The tests install Debian's programs, and create networks, mounts and containers. Their overlay mounts need a /tmp
    # that is not an overlay itself.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          # The releases are built from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Give the clone to the container's user, so that git reads it
        run: chown -R root:root .
      - name: Install micromamba, which downloads Compose
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.step }}
