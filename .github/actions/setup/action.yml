name: Set up the toolchains
description: Installs the toolchains that are newer than Debian's. .ci/run installs the remaining tools.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, but jobs run as root in a container.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: actions/setup-go@v5
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v4
      with:
        node-version: "26"
    - uses: actions/setup-python@v5
      with:
        # The last version is the default, and matches .python-version. Two libSQL clients need the first.
        python-version: |
          3.13
          3.14
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: "25"
    - name: Install Maven
      shell: bash
      env:
        MAVEN: apache-maven-3.10.3
      run: |
        url=https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/${MAVEN##*-}/$MAVEN-bin.tar.gz
        curl --fail --silent --show-error "$url" | tar --extract --gzip --directory /opt
        echo "/opt/$MAVEN/bin" >>"$GITHUB_PATH"
