"""Tests that the release toolchain's programs run on the oldest supported glibc."""

import pathlib

import pytest

from harness.cluster import ROOT, Failed, check_one_cluster, output
from harness.platforms import AMD64, GLIBC_MIN, check_required_glibc
from harness.tools import install_conda_packages, install_debian_packages

pytestmark = pytest.mark.platforms


def test_program_that_needs_a_newer_glibc_is_rejected(tmp_path):
    # glibc 2.30 added gettid().
    (tmp_path / "new.c").write_text("int gettid(void); int main(void) { return gettid(); }")
    output("cc", "-o", "new", "new.c", cwd=tmp_path)
    with pytest.raises(Failed, match="needs glibc"):
        check_required_glibc(tmp_path / "new")


def test_oldest_glibc(build_programs, make_cluster, tmp_path):
    install_debian_packages({"/usr/include/sqlite3ext.h": "libsqlite3-dev"})
    prefix = install_conda_packages("glibc", [f"sysroot_linux-64={GLIBC_MIN}"]).parent
    libraries = (prefix / "x86_64-conda-linux-gnu/sysroot/lib64").resolve()
    loader = [libraries / "ld-linux-x86-64.so.2", "--library-path", libraries]
    programs = build_programs(AMD64)
    extension = tmp_path / "twice.so"
    output("cc", "-fPIC", "-shared", "-o", extension, ROOT / "examples/extension/twice.c")

    cluster = make_cluster(2, binary=programs / "quorlited")
    first, second = cluster.nodes
    for node, flags in ((first, []), (second, ["-join", f"localhost:{first.raft_port}"])):
        node.flags = ["-extensions-path", extension, *flags]
        node.launch = lambda args, launch=node.launch: launch([*loader, *args])
        node.start().wait_ready()
    check_one_cluster(cluster.nodes)
    mappings = pathlib.Path(f"/proc/{second.process.pid}/maps").read_text()
    assert f"/libc-{GLIBC_MIN}.so" in mappings
    assert f"/libnss_files-{GLIBC_MIN}.so" in mappings, "the old glibc did not resolve the host name"

    first.execute("CREATE TABLE item(value)", "INSERT INTO item VALUES(21)")
    shell = [*loader, programs / "quorlite", "-H", "localhost", "-p", second.http_port]
    assert output(*shell, "--csv", "-e", "SELECT twice(value) AS result FROM item").split() == ["result", "42"]
