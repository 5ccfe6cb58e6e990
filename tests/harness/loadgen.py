"""Runs the load generator in tests/tools/loadgen, and creates the tables that its workloads use.

A report describes one group of clients. Its fields include `per_s`, `p99_ms`, `max_ms` and `completed`.
"""

import json
import subprocess

from harness.cluster import check, die_with_parent

# These constants must match the load generator.
READ_ROWS = 10_000
ACCOUNTS = 100_000
ROWS_PER_OPERATION = {"write": 1, "bulk": 1_000}

BALANCE = 1_000
WARMUP_S = 0.5
NUMBERS = "WITH RECURSIVE number(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM number WHERE k < {})"


def create_write_table(database, generated_key="INTEGER"):
    database.execute(f"CREATE TABLE bench_write (k {generated_key} PRIMARY KEY, v TEXT NOT NULL)")


def create_account_table(database):
    database.execute("CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)")
    database.execute(f"INSERT INTO account {NUMBERS.format(ACCOUNTS)} SELECT k, {BALANCE} FROM number")


def create_tables(database, generated_key="INTEGER", padded_key="printf('%040d', k)"):
    """Creates the tables of all workloads through `database.execute`. The defaults are in SQLite's dialect."""
    create_write_table(database, generated_key)
    database.execute("CREATE TABLE bench_read (k INTEGER PRIMARY KEY, v TEXT NOT NULL)")
    database.execute(f"INSERT INTO bench_read {NUMBERS.format(READ_ROWS)} SELECT k, {padded_key} FROM number")
    create_account_table(database)


class LoadRun:
    """One run of `loadgen load`, which continues in the background.

    `groups` are the clients that run concurrently, e.g. [("read", 8), ("write", 8)].
    """

    def __init__(self, program, address, groups, *flags):
        words = [program, "load", address, *(f"{workload}:{clients}" for workload, clients in groups), *flags]
        self.command = [str(word) for word in words]
        self.process = subprocess.Popen(
            self.command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            preexec_fn=die_with_parent,
        )

    def is_running(self):
        return self.process.poll() is None

    def reports(self):
        """Waits for the run to finish, and returns one report per group. Fails if any request failed or timed out."""
        printed, errors = self.process.communicate()
        code = self.process.returncode
        check(code == 0, f"{' '.join(self.command)} exited with {code}: {errors.strip()[:1000]}")
        return json.loads(printed)

    def report(self):
        """Like `reports`, for a run with one group."""
        (report,) = self.reports()
        return report


class Writers:
    """Inserts single rows through the current leader of a running cluster, in a table that the constructor creates.

    `program` is the path of `loadgen`.
    """

    def __init__(self, program, cluster):
        self.program = program
        self.cluster = cluster
        create_write_table(cluster.leader())

    def start(self, clients, seconds, rate=None):
        """Starts to insert `rate` rows per second (open loop), or as many as possible. Returns the `LoadRun`."""
        pace = ["--rate", rate] if rate else []
        return self.launch(clients, "--seconds", seconds, "--warmup", WARMUP_S, *pace)

    def insert(self, clients, rows):
        """Inserts `rows` rows, after one unmeasured row per client. Returns the report."""
        return self.launch(clients, "--operations", rows).report()

    def launch(self, clients, *flags):
        address = f"127.0.0.1:{self.cluster.leader().http_port}"
        return LoadRun(self.program, address, [("write", clients)], *flags)
