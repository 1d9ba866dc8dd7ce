# Builds everything that a release publishes, and checks that it runs. It publishes nothing.
name: Build

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:  # by release.yml

permissions:
  contents: read

concurrency:
  group: build-${{ github.ref }}
  cancel-in-progress: true

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: astral-sh/setup-uv@v7
        with:
          python-version: "3.14"  # the oldest supported version
          enable-cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
      - run: tools/ci/build_packages.sh
      - run: tools/ci/build_chart.sh
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: dist
          if-no-files-found: error

  image:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: tools/ci/build_image.sh
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v6
        with:
          name: image-${{ runner.arch }}
          path: dist
          if-no-files-found: error
          retention-days: 7

  macos:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: tools/ci/first_job.sh
