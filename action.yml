name: Fencepost
description: Review the design of a distributed lock, or audit a job or a lock library. The step fails unless it passes.

inputs:
  command:
    description: "`review` for one design, `suite` for a directory of them, or `audit` for a job or a real library"
    default: review
  args:
    description: The arguments of the command. Quotes group words. Variables and wildcards are not expanded.
    required: true
  token:
    description: The token with which a release of Fencepost is downloaded
    default: ${{ github.token }}

outputs:
  exit-code:
    description: 0 for a pass, 1 for a safety failure, 2 for bad input or a failed installation, 3 for a liveness failure, 5 if inconclusive
    # The last step is skipped if the download or the build fails.
    value: ${{ steps.run.outputs.exit-code || '2' }}

runs:
  using: composite
  steps:
    # A release tag has a binary. Any other ref is built once and cached.
    - id: install
      shell: bash
      env:
        GH_TOKEN: ${{ inputs.token }}
      run: |
        "$GITHUB_ACTION_PATH/dist/action" install

    - id: cache
      if: steps.install.outputs.key
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/fencepost
        key: ${{ steps.install.outputs.key }}

    - id: build
      if: steps.install.outputs.key && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      # Outside the user's checkout, whose toolchain file could select an older Rust.
      run: cd "$GITHUB_ACTION_PATH" && cargo install --locked --force --path . --root "$RUNNER_TEMP/fencepost"

    # Saving now keeps the build even if the design fails.
    - if: steps.build.outcome == 'success'
      uses: actions/cache/save@v5
      with:
        path: ${{ runner.temp }}/fencepost
        key: ${{ steps.install.outputs.key }}

    - id: run
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        ARGS: ${{ inputs.args }}
      run: |
        "$GITHUB_ACTION_PATH/dist/action" run "$COMMAND" "$ARGS"
