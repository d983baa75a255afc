name: Full checks

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  steps:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - id: list
        run: echo "names=$(.ci/full --list | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  # Each step is a job of its own, so that one failure does not hide the others.
  check:
    needs: steps
    name: ${{ matrix.step }}
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.steps.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The same container as in ci.yml, for the same reasons.
    container:
      image: rust:1.95-bookworm
      options: --init --privileged --shm-size 1g
    steps:
      # `api` needs the commit of the latest release.
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with: { node-version: 20 }
      - uses: mamba-org/setup-micromamba@v2
        with: { micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none }
      - run: .ci/full "$STEP"
        env:
          STEP: ${{ matrix.step }}
