"""Checks that no list and no recursive rule of SQLite's grammar can crash a node or make it ignore a timeout.

For each template and context in grammar.txt, searches for the largest size that the node accepts. Every size must
return a result or an error soon after its timeout. Queries run on a read connection, and scripts run as writes.

A definition is parsed again by other code, so each accepted script is followed by a query, which loads the schema, and
by a SQL dump. Finally, the node restarts, and `backup verify` replays every write.

With --short, each template runs in only one context, which the seed selects.
"""

import enum
import http.client
import math
import random
import time

import grammar
import pytest

from harness.cluster import Failed, output
from harness.operations import check_not_repaired, wait_until_archived, write_backup_config

pytestmark = pytest.mark.robustness

TEMPLATES = list(grammar.read_cases().items())
# Each group has its own node and its own time limit.
GROUPS = 12

TIMEOUT_S = 2
# The additional time in which a node receives a statement of several megabytes, and frees its memory.
OVERRUN_S_MAX = 4
# The search starts just below the limits for a statement and for the schema.
STATEMENT_TOKENS = 1_490_000
SCHEMA_TOKENS = 990_000
# Rows of literals do not count as tokens, so only memory limits them.
LITERAL_ROWS = 3_000_000

RESET = [
    "DROP VIEW IF EXISTS v",
    *(f"DROP TABLE IF EXISTS {table}" for table in "nm"),
    "DELETE FROM t WHERE rowid > 1",
]


class Outcome(enum.Enum):
    ACCEPTED = enum.auto()
    REJECTED = enum.auto()
    TIMED_OUT = enum.auto()


# The search ends when the largest accepted size is within this factor of a size with the given outcome.
PRECISION = {Outcome.REJECTED: 1.05, Outcome.TIMED_OUT: 4}


class SizeSearch:
    """Sends one case at different sizes."""

    def __init__(self, node, case):
        self.node, self.case = node, case
        # Describes each size whose response came too long after its timeout.
        self.overruns = []

    def find_largest(self):
        """Returns about the largest number of repetitions that succeeds."""
        if "{,(1)}" in self.case.template:
            self.send(LITERAL_ROWS)
        tokens = SCHEMA_TOKENS if "CREATE" in self.case.template else STATEMENT_TOKENS
        accepted, failed = 0, tokens // self.case.count_repeated_tokens()
        failure = self.send(failed)
        if failure is Outcome.ACCEPTED:
            return failed
        while failed > accepted * PRECISION[failure] + 1:
            count = max(accepted + 1, math.isqrt(accepted * failed))
            outcome = self.send(count)
            if outcome is Outcome.ACCEPTED:
                accepted = count
            else:
                failed, failure = count, outcome
        return accepted

    def send(self, count):
        statements = self.case.generate(count)
        path = "/db/query?level=none" if self.case.kind == "query" else "/db/execute?transaction"
        started = time.monotonic()
        try:
            response = self.node.request("POST", f"{path}&db_timeout={TIMEOUT_S}s", statements)
        except (OSError, http.client.HTTPException) as error:
            raise Failed(f"{count} times {self.case.template}: {error!r}: {self.node.log_tail()}") from error
        elapsed_s = time.monotonic() - started
        if elapsed_s >= TIMEOUT_S + OVERRUN_S_MAX:
            self.overruns.append(f"{count} times {self.case.template} took {elapsed_s:.1f} s")
        if error := response.error:
            return Outcome.TIMED_OUT if "timeout" in error else Outcome.REJECTED
        if self.case.kind == "script":
            self.check_and_drop_definitions()
        return Outcome.ACCEPTED

    def check_and_drop_definitions(self):
        assert self.node.query("SELECT count(*) FROM t")
        dump = self.node.request("GET", "/db/backup?fmt=sql")
        assert dump.status == 200 and dump.body.rstrip().endswith(b"COMMIT;"), f"dump after {self.case.template}"
        self.node.execute(*RESET)


@pytest.mark.parametrize("group", range(GROUPS))
def test_largest_statements(make_cluster, quorlited, shell, tmp_path, seed, scale, group):
    key = tmp_path / "backup.key"
    output(quorlited, "backup", "key", key)
    config = write_backup_config(tmp_path / "backup.json", tmp_path / "storage", key)
    cluster = make_cluster(1, flags=["-auto-backup", config, "-memory-limit", "4GB"]).start()
    node = cluster.leader()
    node.execute("CREATE TABLE t(a UNIQUE, b)", "INSERT INTO t VALUES(1, 1)")
    wait_until_archived(cluster)

    rng = random.Random(seed)
    for _, cases in TEMPLATES[group::GROUPS]:
        for case in rng.sample(cases, scale(len(cases), short=1)):
            search = SizeSearch(node, case)
            print(f"{search.find_largest():>9} times {case.template}")
            assert not search.overruns, search.overruns

    check_not_repaired(node)
    wait_until_archived(cluster)
    node.kill()
    cluster.start(120.0)
    output(shell, "backup", "verify", "--port", str(node.http_port))
