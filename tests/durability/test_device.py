"""Corrupts a WAL on its device, while the kernel's page cache still has the intact pages (invariant D7)."""

import mmap

import pytest

from harness.cluster import output

IMAGE_BYTES = 400 << 20
MARKER = "only-in-the-wal"


@pytest.mark.usefixtures("namespaces")
def test_single_node_keeps_its_rows_if_its_wal_is_corrupt_only_on_the_device(make_cluster, tmp_path):
    image, volume = tmp_path / "image", tmp_path / "volume"
    volume.mkdir()
    output("truncate", "--size", IMAGE_BYTES, image)
    output("mkfs.ext4", "-q", "-b", 4096, image)
    cluster = make_cluster(1)
    cluster.nodes[0].data = volume / "data"
    output("mount", "-o", "loop", image, volume)
    try:
        node = cluster.start().leader()
        node.execute("CREATE TABLE t(value)")
        # The expression keeps the marker out of the Raft log.
        node.execute(f"INSERT INTO t VALUES(lower('{MARKER.upper()}'))")
        node.execute("CREATE TABLE later(value)")
        output("sync", "--file-system", volume)
        with image.open("r+b") as file, mmap.mmap(file.fileno(), 0) as device:
            offset = device.find(MARKER.encode())
            assert offset > 0
            device[offset] ^= 1

        assert "corrupt" in node.request("POST", "/snapshot?trailing_logs=1").error
        node.kill()
        output("umount", volume)
        output("mount", "-o", "loop", image, volume)
        node.start().wait_ready()
        assert node.query("SELECT value FROM t", level="strong") == [[MARKER]]
    finally:
        cluster.nodes[0].kill()
        output("umount", volume)
