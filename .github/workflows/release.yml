name: Release

# Pushing a tag such as v0.3.0 creates a draft release. A maintainer reviews the draft and publishes it, which pushes the
# multi-architecture image to the GitHub Container Registry.
#
# The tests run third-party code, such as client libraries, so they never share a job with a build. Any job can replace the
# artifacts of its workflow run, but only the build jobs can attest them, and only attested files are published.
on:
  push:
    tags: ["v*"]
  release:
    types: [published]

permissions:
  contents: read

jobs:
  check-pins:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: scripts/check-action-pins

  test:
    needs: check-pins
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml

  audit:
    needs: check-pins
    if: github.event_name == 'push'
    uses: ./.github/workflows/advisories.yml

  package:
    needs: check-pins
    if: github.event_name == 'push'
    # Profile-guided optimization runs the server, so it needs native hardware. ARMv7 is cross-compiled without it.
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
          - { arch: armv7, runner: ubuntu-24.04 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: read
      id-token: write
      attestations: write
    # The container image takes its libraries from the build host, which must therefore run Debian.
    container:
      image: rust:1.100-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version in Cargo.toml
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: ./.github/actions/setup
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: scripts/package
        if: matrix.arch != 'armv7'
      - run: scripts/release armv7 && scripts/package --bin-dir target/armv7
        if: matrix.arch == 'armv7'
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: target/packages/SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.arch }}
          path: target/packages
          # Omits the private manifest of scripts/package.
          include-hidden-files: false
          if-no-files-found: error

  # The CI workflow tests a debug build. This job tests a copy of the programs that users will run.
  # For ARMv7, the `platforms` group of the long suite tests a debug build under emulation instead.
  test-package:
    needs: package
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      image: rust:1.100-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@v4
        with:
          name: packages-${{ matrix.arch }}
          path: target/packages
      - name: Install the Debian package, and check that the archive has the same programs
        run: |
          apt-get install --yes ./target/packages/*.deb
          for program in quorlited quorlite; do
            tar -xOf target/packages/*.tar.gz --wildcards "*/$program" | cmp - "/usr/bin/$program"
          done
      - run: scripts/install-test-env
      - run: target/venv/bin/pytest -m quick tests/cluster tests/sql tests/drivers/retry_contract tests/ecosystem/clients
        env:
          QUORLITED: /usr/bin/quorlited

  # The packages that do not depend on the architecture. The runner includes Helm.
  package-portable:
    needs: check-pins
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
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
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: target/packages/SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: packages-portable
          path: target/packages
          if-no-files-found: error

  publish:
    needs: [test, audit, package, test-package, package-portable]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      attestations: read
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
      - run: rm SHA256SUMS
      - name: Check that this workflow built each file from this commit
        run: |
          for file in ./*; do
            gh attestation verify "$file" --repo "$GH_REPO" --source-digest "$GITHUB_SHA" \
              --signer-workflow "$GH_REPO/.github/workflows/release.yml"
          done
      - run: sha256sum quorlite* >SHA256SUMS
      - name: Create a draft release
        run: >
          gh release create "$GITHUB_REF_NAME" --draft --prerelease=${{ contains(github.ref_name, '-') }} --verify-tag
          --notes "See CHANGELOG.md." ./*

  image:
    needs: check-pins
    if: github.event_name == 'release'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - run: gh release download "$GITHUB_REF_NAME" --pattern '*-image-*.tar'
      - name: Check that this workflow built each file from this commit
        run: |
          for file in ./*; do
            gh attestation verify "$file" --repo "$GH_REPO" --source-digest "$GITHUB_SHA" \
              --signer-workflow "$GH_REPO/.github/workflows/release.yml"
          done
      # Buildah and the attestation both read Docker's credentials.
      - run: docker login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
      # Use Docker's manifest format (v2s2), because the OCI format cannot store the health check.
      - name: Push one image for all architectures
        id: push
        run: |
          version=${GITHUB_REF_NAME#v}
          buildah manifest create quorlite
          for arch in amd64 arm64 armv7; do
            buildah manifest add quorlite "docker-archive:quorlite-$version-image-$arch.tar"
          done
          buildah manifest push --all --format v2s2 --digestfile digest quorlite "docker://ghcr.io/${GH_REPO,,}:$version"
          echo "name=ghcr.io/${GH_REPO,,}" >>"$GITHUB_OUTPUT"
          echo "digest=$(cat digest)" >>"$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ steps.push.outputs.name }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
