name: Test

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    # .ci/run installs Debian's Chromium and nginx, and needs to be root for that.
    container:
      image: node:26-bookworm
      # Without --privileged, the network tests can't create namespaces, and are skipped.
      options: --init --privileged
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests run earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/rust
      - run: .ci/run

  first-steps:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          # The oldest version that the README allows.
          node-version: 26
      - run: npx --yes deno@2.9.11 task first-steps
      - run: npm test -- quick unit-slow http-slow
