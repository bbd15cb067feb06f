name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * 1"

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 240 || 60 }}
    container:
      image: debian:12
      # The tests create network namespaces, use io_uring, and need orphaned processes to be reaped.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
      - run: scripts/install-gcc
      - run: scripts/test ${{ github.event_name == 'schedule' && '--all' || '' }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build-logs

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: debian:12
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git python3
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
      - run: scripts/install-gcc
      - name: Check that the tag matches the version
        run: head -n 1 debian/changelog | tr '~' - | grep -F "(${GITHUB_REF_NAME#v})"
      - run: scripts/release
      - uses: actions/upload-artifact@v4
        with:
          name: starling-${{ github.ref_name }}
          if-no-files-found: error
          path: |
            build-release/*.deb
            build-release/*.tar*
            build-release/SHA256SUMS
