name: Gate

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions: {}

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: read
    # The gate installs Debian 12's packages, and starts a Kubernetes in network namespaces, which needs the privileges. containerd
    # cannot mount overlays on the container's own overlay, so its folder is a volume.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init --shm-size 2g
      volumes: [/var/lib/localcluster]
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0   # some steps compare with earlier releases
        persist-credentials: false
    - uses: ./.github/actions/setup
    - uses: actions/setup-node@v7
      with:
        node-version: 26
        package-manager-cache: false
    - run: .ci/run
    - name: Keep the logs of a failure
      if: failure()
      uses: actions/upload-artifact@v7
      with:
        name: test-logs
        path: .build/test
        include-hidden-files: true
