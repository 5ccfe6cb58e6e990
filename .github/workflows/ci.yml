name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Every stage of .ci/run. Short stages share a job, because each job builds the server.
  test:
    strategy:
      fail-fast: false
      matrix:
        stages: [readme, style clippy console, system simulator chaos, slow, pytest, javascript python go java]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces, mounts and memory cgroups. --init reaps the processes that they orphan.
      options: --privileged --cgroupns=host --init
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      # The README's command must work without a cache.
      - uses: Swatinem/rust-cache@v2
        if: matrix.stages != 'readme'
        with:
          key: ${{ matrix.stages }}
      - uses: actions/cache@v4
        if: matrix.stages != 'readme'
        with:
          path: |
            ~/.cache/uv
            ~/.m2/repository
            ~/.npm
            ~/go/pkg/mod
            target/go-cache
          key: packages-${{ matrix.stages }}-${{ hashFiles('tests/uv.lock', 'clients/js/package-lock.json', 'clients/js/test/package-lock.json', 'clients/go/**/go.sum', 'clients/java/pom.xml') }}
          restore-keys: packages-${{ matrix.stages }}-
      - run: .ci/run ${{ matrix.stages }}

  # `cargo test` on real ARM64 hardware, whose memory ordering qemu does not reproduce.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    container:
      image: rust:1.100-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
      - run: cargo test --locked
      - run: cargo test --locked --test store --test conformance

  # macOS is a development platform. Everything must link. The tests cover the crates with platform code, replication, the
  # HTTP API and the shell's command line.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      # The default limit of 256 open files is too low for tests that run in parallel.
      - name: Build and test
        run: |
          ulimit -n 10240
          cargo build --locked --all-targets
          cargo test --locked --lib --package memory --package raft-log --package sqlite --package apply --package store
          cargo test --locked --test store --test conformance
          cargo test --locked --test server cluster::
          cargo test --locked --test shell command::
