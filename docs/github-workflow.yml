# Copy to .github/workflows/fencepost.yml and put your design and scenario files in locks/.
# Replace OWNER/fencepost with the repository that holds Fencepost, and REF with a release tag or a commit.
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

      # Fails if a design does not pass or an expectation is broken, and also if a result is inconclusive.
      - uses: OWNER/fencepost@REF
        with:
          command: suite
          args: locks --junit fencepost.xml --json fencepost.json

      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: fencepost-results
          path: |
            fencepost.xml
            fencepost.json
