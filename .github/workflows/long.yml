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
        # The groups in tests/README.md that suit a shared runner. The others enforce limits on latency or memory, or
        # need systemd.
        group:
          [simulator, simulator-debug, mutations, chaos, selftest, upgrade, fuzz, sanitizers, api, clients, python,
           containers, platforms, docs]
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      image: rust:1.95-bookworm
      options: --privileged --cgroupns=host --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade group builds an earlier commit.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - if: matrix.group == 'containers'
        uses: mamba-org/setup-micromamba@v2
      - run: .ci/run --long ${{ matrix.group }}
