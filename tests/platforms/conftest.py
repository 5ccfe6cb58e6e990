"""Fixtures that build the programs with the release toolchain, and run them under qemu."""

import functools

import pytest

from harness.binaries import TARGET
from harness.platforms import AMD64, check_required_glibc, zigbuild


@pytest.fixture(scope="session")
def build_programs():
    """Builds the server and the shell for an architecture in the dev profile, and returns their directory."""
    assert AMD64.is_native(), "this test requires an x86-64 machine"

    @functools.cache
    def build(architecture):
        zigbuild(architecture.rust_target, "--package", "quorlited", "--package", "quorlite")
        directory = TARGET / architecture.rust_target / "debug"
        for program in ("quorlited", "quorlite"):
            check_required_glibc(directory / program)
        return directory

    return build


@pytest.fixture(scope="session")
def emulate(build_programs):
    """Makes a node use the server of another architecture from its next start, e.g. `emulate(node, ARMV7)`."""

    def switch(node, architecture):
        server = [*architecture.install_runner(), build_programs(architecture) / "quorlited"]
        launch = node.launch
        node.launch = lambda args: launch([*server, *args[1:]])

    return switch
