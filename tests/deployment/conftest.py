"""Fixtures for the deployment tests."""

import pytest

from harness.cluster import ROOT, output


@pytest.fixture(scope="session")
def packages(quorlited, tmp_path_factory):
    """A directory with the output of scripts/package. It already contained the file `unrelated.txt`."""
    directory = tmp_path_factory.mktemp("packages")
    (directory / "unrelated.txt").touch()
    output(ROOT / "scripts/package", "--bin-dir", quorlited.parent, "--out", directory)
    return directory


@pytest.fixture(scope="session")
def image(packages):
    """The path of the container image."""
    (path,) = packages.glob("*-image-*")
    return path
