name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 6" # .ci/run --full
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-latest
    # Debian, as root and privileged: .ci/run installs Debian's packages, and the cluster tests
    # create network namespaces and loop devices.
    container:
      image: python:3.14-bookworm # as in .python-version
      options: --privileged --shm-size 6g
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: go, steps: stored lint test long data site pages module}
          - {name: builds, steps: race builds, full: systems full}
          - {name: python, steps: python conform}
          - {name: releases, steps: upgrade packages soak launch}
    name: ${{ matrix.name }}
    timeout-minutes: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 360 || 60 }}
    env:
      FULL: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade step reads the newest release's commit
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2 # for the oldest and the newest Python
      - name: Install npm
        run: |
          apt-get update -qq
          apt-get install -y -qq npm
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run the checks of each change
        if: env.FULL != 'true'
        run: .ci/run --install ${{ matrix.steps }}
      - name: Run all checks, on real data
        if: env.FULL == 'true'
        run: |
          export WEIR_DATA="$RUNNER_TEMP/data"
          for name in fashion-mnist mnist a9a w8a shakespeare; do go run ./cmd/weir data get "$name"; done
          apt-get install -y -qq podman
          .ci/run --install --full ${{ matrix.steps }} ${{ matrix.full }}
      - name: Keep the manual's site
        if: matrix.name == 'go'
        uses: actions/upload-artifact@v4
        with:
          name: site
          path: dist/site
          retention-days: 14
