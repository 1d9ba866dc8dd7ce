# Tests and builds a tagged version, and then publishes exactly what was built.
# docs/internals/releasing.md says what to set up before the first release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
      - run: tools/ci/check_tag.sh
      - uses: actions/upload-artifact@v6
        with:
          name: notes
          path: dist
          if-no-files-found: error

  test:
    needs: tag
    uses: ./.github/workflows/test.yml
    with:
      targets: '["test", "test-slow", "audit"]'

  build:
    needs: tag
    uses: ./.github/workflows/build.yml

  # Before PyPI, where a version can never be replaced.
  registry:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v5
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      - run: tools/ci/publish_to_registry.sh
        env:
          GH_TOKEN: ${{ github.token }}

  # Trusted publishing: PyPI accepts this job's identity, so the repository stores no token.
  pypi:
    needs: registry
    strategy:
      fail-fast: false
      matrix:
        package: [tocsin, tocsin-client]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi-${{ matrix.package }}
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: dist/${{ matrix.package }}
          skip-existing: true  # so that a job that failed halfway can be run again

  release:
    needs: pypi
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          pattern: "{notes,packages}"
          path: dist
          merge-multiple: true
      - run: tools/ci/publish_release.sh
        env:
          GH_TOKEN: ${{ github.token }}
