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
    description: 0 for a pass, 1 for a safety failure, 2 for bad input, 3 for a liveness failure, 5 if inconclusive
    value: ${{ steps.run.outputs.exit-code }}

runs:
  using: composite
  steps:
    # A release tag has a binary. Any other ref is built once and cached.
    - id: install
      shell: bash
      env:
        REPOSITORY: ${{ github.action_repository }}
        REF: ${{ github.action_ref }}
        GH_TOKEN: ${{ inputs.token }}
      run: |
        if [[ $REF =~ ^v[0-9]+\.[0-9]+\.[0-9]+ ]]; then
          "$GITHUB_ACTION_PATH/dist/action" download "$REPOSITORY" "$REF" "$RUNNER_TEMP/fencepost"
        else
          digest=$("$GITHUB_ACTION_PATH/dist/action" digest)
          echo "key=fencepost-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$digest" >>"$GITHUB_OUTPUT"
        fi
        echo "$RUNNER_TEMP/fencepost/bin" >>"$GITHUB_PATH"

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
