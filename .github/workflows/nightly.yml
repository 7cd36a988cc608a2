name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    name: New seeds of the simulator
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # A seed that fails prints the command that repeats it.
      - run: npx --yes deno@2.9.11 task sim --jobs 4 --marks
      - run: npx --yes deno@2.9.11 task sim --jobs 4 --copies --seeds 1000

  long:
    name: Long tests (${{ matrix.stages }})
    strategy:
      fail-fast: false
      matrix:
        # Each stage of tests/runner/stages.ts is in one part, and the time limits of a part's stages
        # add up to less than that of the job. tests/conventions/workflows_test.ts checks both.
        stages:
          - clusters network servers http conformance
          - shards
          - simulated seeds sim sim-replicas
          - apps client contract manual python rust
          - sim-impaired unit scaling install node types docs publish format lint
          - sim-floods binary
          - long soak
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # Without --privileged, the network tests can't create namespaces, and are skipped.
      options: --init --privileged
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/rust
      # The same as `deno task test:long`, with the programs that .ci/run installs.
      - run: URSULA_TEST_LONG=1 .ci/run ${{ matrix.stages }}

  deploy:
    name: The image, the systemd unit, power cuts and a memory limit
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # The tests create mount, process and network namespaces.
      options: --init --privileged
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update
      - run: apt-get install -y --no-install-recommends buildah iproute2 mmdebstrap qemu-system-x86
      - run: npm run test:deploy
