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
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version in Cargo.toml
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update -qq
      - run: scripts/package
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.arch }}
          path: target/packages
          if-no-files-found: error

  publish:
    needs: [test, package]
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
