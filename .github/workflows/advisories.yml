name: Advisories

# New advisories appear without any change to the repository, so this check runs every week as well as for each release.
on:
  schedule:
    - cron: "23 5 * * 1"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: cargo deny --locked check advisories bans licenses sources
      - run: npm audit --omit=dev --package-lock-only
        if: ${{ !cancelled() }}
        working-directory: crates/http-api/console
