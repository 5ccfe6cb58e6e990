"""Type-checks the server, the shell and their tests for macOS on Apple silicon, and fails on any warning.

Runs on Linux. Zig provides the macOS headers for the dependencies that are written in C. Nothing is linked or run,
because that requires Apple's SDK and a Mac. The `macos` job of the CI workflow does both.
"""

import json
import os
import subprocess

import pytest

from harness.cluster import ROOT
from harness.tools import install_python_group, install_rust_target

pytestmark = pytest.mark.platforms


TARGET = "aarch64-apple-darwin"


def test_type_check():
    install_rust_target(TARGET)
    args = [
        "cargo-zigbuild",
        "check",
        "--locked",
        "--all-targets",
        "--keep-going",
        "--target",
        TARGET,
        "--message-format",
        "json",
        # Optimizing SQLite would take minutes, and the result is not used.
        "--config",
        "profile.dev.package.patched-sqlite.opt-level=0",
        # Skip the build script of mimalloc, which needs a header that only Apple's SDK has.
        "--config",
        f"target.{TARGET}.mimalloc.rustc-link-lib=[]",
    ]
    # cargo-zigbuild finds Zig through the `python3` on the path.
    path = f"{install_python_group('zig')}{os.pathsep}{os.environ['PATH']}"
    checked = subprocess.run(args, cwd=ROOT, env={**os.environ, "PATH": path}, stdout=subprocess.PIPE, text=True)
    messages = [json.loads(line) for line in checked.stdout.splitlines() if line.startswith("{")]
    diagnostics = dict.fromkeys(
        message["message"]["rendered"] for message in messages if message["reason"] == "compiler-message"
    )
    print(*diagnostics, sep="", end="")
    assert checked.returncode == 0, f"the code does not compile for {TARGET}"
    assert not diagnostics, f"the code has warnings for {TARGET}"
