name: Set up the toolchains
description: Installs versions of Go and Node.js that are newer than Debian's. .ci/run installs the remaining tools.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, but jobs run as root in a container.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: actions/setup-go@v5
      with:
        go-version: "1.26"
        cache: false
    - uses: actions/setup-node@v4
      with:
        node-version: "20"
