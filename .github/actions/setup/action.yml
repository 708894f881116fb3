name: Set up
description: Installs Go and micromamba. The scripts in hack/ install the other tools.

runs:
  using: composite
  steps:
  - name: Trust the checkout, which belongs to the runner's user
    shell: bash
    run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
  - uses: actions/setup-go@v7
    with:
      go-version: "1.27"
      check-latest: true
      cache: false   # a release takes nothing from earlier runs, and the gate's budget is for empty caches
  - uses: mamba-org/setup-micromamba@v3
    with:
      micromamba-version: 2.9.0-0
      init-shell: none
      generate-run-shell: false
