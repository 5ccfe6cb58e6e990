name: Release

# Pushing a tag such as v0.1.0 creates a draft release. A maintainer reviews the draft and publishes it, which pushes the
# multi-architecture image to the GitHub Container Registry.
on:
  push:
    tags: ["v*"]
  release:
    types: [published]

permissions:
  contents: read

jobs:
  test:
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml

  audit:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: cargo deny --locked check advisories bans licenses sources
      - run: npm audit --omit=dev --package-lock-only
        working-directory: crates/http-api/console

  package:
    if: github.event_name == 'push'
    # Each architecture is built on its own hardware, because profile-guided optimization runs the server.
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    # The container image takes its libraries from the build host, which must therefore run Debian.
    container:
      image: rust:1.95-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version in Cargo.toml
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: ./.github/actions/setup
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: apt-get update -qq && apt-get install --yes --no-install-recommends python3-venv
      - run: scripts/package
      # The CI workflow tests a debug build. These steps test the programs that users will run.
      - name: Install the Debian package, and check that the archive has the same programs
        run: |
          apt-get install --yes ./target/packages/*.deb
          for program in quorlited quorlite; do
            tar -xOf target/packages/*.tar.gz --wildcards "*/$program" | cmp - "/usr/bin/$program"
          done
      - run: scripts/install-test-env
      - run: QUORLITED=/usr/bin/quorlited target/venv/bin/pytest -m quick
      - run: tests/sql/dumps --bin /usr/bin/quorlited
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.arch }}
          path: target/packages
          # Omits the private manifest of scripts/package.
          include-hidden-files: false
          if-no-files-found: error

  # The packages that do not depend on the architecture. The runner includes Helm, Python, Maven, a JDK and npm.
  package-portable:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - run: helm lint --strict deploy/helm/quorlite
      - run: helm package deploy/helm/quorlite --destination target/chart
      - run: python3 -m pip wheel --no-deps --wheel-dir target/wheel ./clients/python
      - run: mvn --batch-mode --quiet --file clients/java package
      - run: npm ci --ignore-scripts && npm pack
        working-directory: clients/js
      # The file names must have the tag's version.
      - name: Collect the packages
        run: |
          version=${GITHUB_REF_NAME#v}
          mkdir target/packages
          # npm gives its package the same file name as the chart.
          cp "clients/js/quorlite-$version.tgz" "target/packages/quorlite-js-$version.tgz"
          cp "target/chart/quorlite-$version.tgz" "target/wheel/quorlite-${version/-rc./rc}-py3-none-any.whl" \
            "clients/java/target/quorlite-jdbc-$version.jar" target/packages
          cd target/packages
          sha256sum quorlite* >SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: packages-portable
          path: target/packages
          if-no-files-found: error

  publish:
    needs: [test, audit, package, package-portable]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
      - name: Merge the packages and their checksums
        run: |
          cat packages-*/SHA256SUMS >SHA256SUMS
          rm packages-*/SHA256SUMS
          mv packages-*/* .
          rmdir packages-*
      - run: sha256sum --check SHA256SUMS
      - name: Create a draft release
        run: >
          gh release create "$GITHUB_REF_NAME" --draft --prerelease=${{ contains(github.ref_name, '-') }} --verify-tag
          --notes "See CHANGELOG.md." ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  image:
    if: github.event_name == 'release'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - run: gh release download "$GITHUB_REF_NAME" --pattern '*-image-*.tar' --pattern SHA256SUMS
      - run: sha256sum --check --ignore-missing SHA256SUMS
      - run: buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
      # Use Docker's manifest format (v2s2), because the OCI format cannot store the health check.
      - name: Push one image for both architectures
        run: |
          version=${GITHUB_REF_NAME#v}
          buildah manifest create quorlite
          for arch in amd64 arm64; do
            buildah manifest add quorlite "docker-archive:quorlite-$version-image-$arch.tar"
          done
          buildah manifest push --all --format v2s2 quorlite "docker://ghcr.io/${GH_REPO,,}:$version"
