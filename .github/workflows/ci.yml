name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The gate installs Debian packages, and creates network namespaces to compare simulated sockets with real ones.
    # Rust is pinned because each release of clippy adds lints.
    container:
      image: rust:1.95-bookworm
      options: --init --privileged --shm-size 1g
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v6
        with: { node-version: 20 }
      - run: .ci/run

  action:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: ./
        with: { args: examples/lock.toml }
      - id: unfenced
        uses: ./
        continue-on-error: true
        with: { args: examples/lock.toml --fence off }
      - name: Check that the unfenced design failed
        env:
          RESULT: ${{ steps.unfenced.outcome }} ${{ steps.unfenced.outputs.exit-code }}
        run: test "$RESULT" = "failure 1"
