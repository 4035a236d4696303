name: Nightly

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # ci.yml explains the container and the steps.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Give the clone to the container's user, so that git reads it
        run: chown -R root:root .
      - name: Install micromamba, which downloads Compose
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run nightly
