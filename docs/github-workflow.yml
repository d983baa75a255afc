# Copy to .github/workflows/fencepost.yml and put your design and scenario files in locks/.
# Set the repository variables FENCEPOST_GIT (the URL of Fencepost's repository) and FENCEPOST_REV (a commit).
name: Locks

on: [push, pull_request]

permissions:
  contents: read

jobs:
  suite:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7

      - id: cache
        uses: actions/cache@v5
        with:
          path: ~/.cargo/bin/fencepost
          key: fencepost-${{ runner.os }}-${{ vars.FENCEPOST_REV }}

      - name: Install Fencepost
        if: steps.cache.outputs.cache-hit != 'true'
        env:
          FENCEPOST_GIT: ${{ vars.FENCEPOST_GIT }}
          FENCEPOST_REV: ${{ vars.FENCEPOST_REV }}
        run: cargo install --locked --git "$FENCEPOST_GIT" --rev "$FENCEPOST_REV"

      # Fails if a design does not pass or an expectation is broken, and also if a result is inconclusive.
      - name: Check the designs and scenarios
        run: fencepost suite locks --github --junit fencepost.xml --json fencepost.json

      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: fencepost-results
          path: |
            fencepost.xml
            fencepost.json
