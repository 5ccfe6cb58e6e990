"""A node with an application's 200 tables serves 64 clients in 128 MB."""

import pytest

from harness.application_schema import define_all_tables
from harness.cluster import output

pytestmark = pytest.mark.performance

MEMORY_MB = 128
INSERT = "INSERT INTO reply(article_id, author_id, body) VALUES(1 + abs(random() % 100), 1, 'Thanks')"
JOIN = (
    "SELECT title, name FROM article JOIN author ON author.id = author_id WHERE category_id = 3 ORDER BY title LIMIT 20"
)


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1, flags=["-fk", f"-memory-limit={MEMORY_MB}MB"]).start().leader()
    node.execute(*define_all_tables(), timeout_s=120)
    return node


def run_clients(shell, node, sql, seconds):
    """Fails if a request fails."""
    print(output(shell, "bench", "-p", node.http_port, "-e", sql, "--clients=64", f"--duration={seconds}s"))


def test_64_clients_fit_in_memory(node, shell, scale):
    for sql in (JOIN, INSERT):
        run_clients(shell, node, sql, scale(10, short=1))
    peak_mb = node.resident_kib("VmHWM") * 1024 / 10**6
    print(f"peak memory: {peak_mb:.0f} MB")
    assert peak_mb < MEMORY_MB
