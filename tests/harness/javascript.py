"""Builds the npm package for the system tests that use it."""

import functools

from harness.cluster import ROOT, output
from harness.tools import install_debian_packages


@functools.cache
def prepare_javascript_tests():
    """Packs the npm package, and installs it for the programs in clients/js/test. Returns that directory."""
    install_debian_packages({"npm": "npm"})
    package = ROOT / "clients" / "js"
    tests = package / "test"
    for directory in (package, tests):
        # Unlike `npm ci`, this keeps the locked dependencies that are already installed.
        output("npm", "install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund", cwd=directory)
    output("npm", "run", "pretest", cwd=tests)
    return tests
