name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:  # by nightly.yml and release.yml
    inputs:
      targets:
        description: The make targets to run in parallel jobs, as a JSON list
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180  # for the nightly test-all
    strategy:
      fail-fast: false
      matrix:
        # The oldest and the newest supported version. For 3.15, orjson's wheels need Debian 13.
        python: ["3.14-bookworm", "3.15-trixie"]
        target: ${{ fromJSON(inputs.targets || '["test", "test-slow"]') }}
    # As root on Debian, each target installs what it needs. The chaos tests create network
    # namespaces and mounts, which takes a privileged container.
    container:
      image: python:${{ matrix.python }}
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # the upgrade tests run the code of the previous release
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: make "$MAKE_TARGET" PYTHON=/usr/local/bin/python3
        env:
          MAKE_TARGET: ${{ matrix.target }}
