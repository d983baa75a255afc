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
      # The gate installs Go from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with: { micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none }
      # The compiled dependencies, and the tools that the gate installs under `target`.
      - uses: actions/cache@v5
        with:
          path: |
            /usr/local/cargo/registry
            target
          key: gate-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/requirements.txt', '.ci/package.json', '.github/workflows/ci.yml') }}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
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
