# Publishes the documentation to GitHub Pages. In the repository's settings, set the source of Pages to "GitHub Actions".
name: Documentation site

on:
  push:
    branches: [main]

permissions:
  contents: read

concurrency: site

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: scripts/install-test-env
      - name: Build the site and check its links
        run: target/venv/bin/pytest tests/docs/test_links.py
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/site/book
      - id: deploy
        uses: actions/deploy-pages@v4
