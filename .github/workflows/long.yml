name: Long test suite

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Every long group in pytest.ini, except for these, which need a dedicated machine:
        # - cluster: limits pauses to 200 ms, and compares the tail latency of two runs.
        # - large_data: needs 10 GB of disk space in addition to the build, and an idle disk.
        # - performance: compares the throughput of two runs, and instruction counts that depend on the CPU model.
        group:
          [api, applications, backup, chaos, clients, containers, deployment, discovery, docs, durability, fuzz, java,
           mutations, overload, platforms, python, replicas, robustness, sanitizers, selftest, simulator, simulator_debug,
           soak, upgrade]
    runs-on: ubuntu-24.04
    # The `platforms` group builds the server for four targets, and `soak` has two tests of 30 minutes.
    timeout-minutes: ${{ (matrix.group == 'platforms' || matrix.group == 'soak') && 120 || 75 }}
    container:
      image: rust:1.100-bookworm
      options: --privileged --cgroupns=host --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade group builds an earlier commit.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run --long ${{ matrix.group }}
