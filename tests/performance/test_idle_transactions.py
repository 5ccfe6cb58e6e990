"""Checks that an idle transaction does not slow down other writes.

Clients insert rows on three nodes, alternately with and without an idle transaction that has read and, if its mode
allows, written. Fails if the transaction slows down writes by more than 20%. Use release builds.
"""

import statistics

import pytest

from harness.loadgen import Writers, create_account_table

pytestmark = pytest.mark.performance


SLOWDOWN_MAX = 0.2


def begin_idle(node, mode):
    """Opens a transaction, runs statements in it, and returns the headers that identify it."""
    begun = node.request("POST", "/db/transaction", {"mode": mode})
    assert begun.status == 200, f"begin: {begun.body!r}"
    headers = {"X-Quorlite-Transaction": begun.json()["transaction"]}
    statements = ["SELECT count(*) FROM account"]
    if mode != "read":
        statements.append("UPDATE account SET balance = balance WHERE id = 1")
    response = node.request("POST", "/db/request", statements, headers)
    assert response.error is None, f"{mode}: {response.error}"
    return headers


@pytest.mark.parametrize("clients", [1, 64])
@pytest.mark.parametrize("mode", ["concurrent", "read"])
def test_write_rate(cluster, loadgen, scale, mode, clients):
    node = cluster.leader()
    create_account_table(node)
    writers = Writers(loadgen, cluster)

    def measure_rate():
        return writers.start(clients, seconds=scale(3, short=1)).report()["per_s"]

    ratios = []
    for _ in range(scale(5, short=3)):
        before = measure_rate()
        headers = begin_idle(node, mode)
        with_idle = measure_rate()
        ended = node.request("POST", "/db/transaction/rollback", headers=headers)
        assert ended.status == 200, ended.body
        # Compare with the runs before and after, to cancel out drift on a shared machine.
        ratios.append(with_idle / statistics.mean([before, measure_rate()]))
    print(f"{statistics.median(ratios):.2f} of the baseline rate")
    cluster.check_equal()
    assert statistics.median(ratios) >= 1 - SLOWDOWN_MAX
