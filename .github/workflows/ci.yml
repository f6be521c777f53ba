name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-latest
    # Debian, as root and privileged: .ci/run installs Debian's packages, and the cluster tests
    # create network namespaces and loop devices.
    container:
      image: golang:1.26-bookworm
      options: --privileged --shm-size 6g
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade step builds the releases from their commits
      - name: Install Python and npm
        run: |
          apt-get update -qq
          apt-get install -y -qq python3-venv npm
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run all checks
        run: .ci/run --install
