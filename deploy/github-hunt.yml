# Copy to .github/workflows/fencepost-hunt.yml.
# Set the repository variables FENCEPOST_GIT (the URL of Fencepost's repository) and FENCEPOST_REV (a commit).
name: Lock hunt

on: workflow_dispatch

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - env:
          FENCEPOST_GIT: ${{ vars.FENCEPOST_GIT }}
          FENCEPOST_REV: ${{ vars.FENCEPOST_REV }}
        run: cargo install --locked --git "$FENCEPOST_GIT" --rev "$FENCEPOST_REV" --root .
      - uses: actions/upload-artifact@v7
        with: { name: fencepost, path: bin/fencepost }

  hunt:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    env:
      SHARD: ${{ matrix.shard }}
      SHARDS: ${{ strategy.job-total }}
    steps:
      - uses: actions/download-artifact@v8
        with: { name: fencepost }
      - run: |
          chmod +x fencepost
          code=0
          ./fencepost hunt --lock etcd --fence token --seeds 200000 \
            --shard "$SHARD/$SHARDS" --json "shard-$SHARD.json" || code=$?
          # A finding (1) or an inconclusive shard (5) is a result, which `merge` judges.
          case $code in 1 | 5) ;; *) exit "$code" ;; esac
      - uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.shard }}
          path: shard-*.json
          overwrite: true

  merge:
    needs: hunt
    # A skipped job counts as a success, so run after a failed shard too: `merge` then fails and names it.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v8
        with: { merge-multiple: true }
      - run: |
          chmod +x fencepost
          ./fencepost merge shard-*.json --save results --json results/hunt.json --report results/hunt.html
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with: { name: results, path: results, overwrite: true }
