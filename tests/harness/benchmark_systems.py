"""The systems that tests/performance/benchmark.py compares: Quorlite or rqlite, and PostgreSQL.

Each system starts with the same tables, and is driven by the same load generator, `loadgen load`, or by the same Django
application, `benchmark_application.py`.
"""

import contextlib
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys

from harness.cluster import LIBC, Cluster, Violation, check, die_with_parent, free_ports, output, wait_for
from harness.loadgen import ACCOUNTS, BALANCE, ROWS_PER_OPERATION, LoadRun, create_tables

APPLICATION = pathlib.Path(__file__).with_name("benchmark_application.py")
HISTORY_TABLES = ("pgbench_history", "pgbench_keyless_history", "pgbench_uuid_history", "pgbench_clustered_history")
PR_SET_TIMERSLACK = 29
SLOW_FLUSH = pathlib.Path(__file__).with_name("slow_flush.c")
# rqlite keeps only two idle read connections, and parses the schema again for every other one.
RQLITE_READERS_FLAG = "-db-max-ro-conns=2"


def prepare_proxy():
    die_with_parent()
    # By default, Linux may wake a thread 50 µs late, which is a fifth of the shortest delay.
    LIBC.prctl(PR_SET_TIMERSLACK, 1_000)


class System(contextlib.ExitStack):
    """Servers and their directory. As a context manager, stops the servers and removes the directory on exit.

    A subclass implements `start_servers(nodes)`, `start(nodes)`, which also creates the tables, `address()`,
    `describe_database(variant)`, `execute(sql)`, `query_integer(sql)`, `list_logs()` and `list_pids()`.
    """

    protocol = "http"
    # Set before `start`.
    has_deferred_key = False
    # Whether the Django application runs instead of the load generator. Its connections are delayed too.
    has_application = False
    # Added to every fsync and fdatasync of the servers.
    flush_delay_ms = 0

    def __init__(self, loadgen, directory, delay_ms):
        super().__init__()
        self.loadgen, self.directory, self.delay_ms = loadgen, directory, delay_ms
        self.acknowledged_rows = 0
        directory.mkdir()
        self.callback(shutil.rmtree, directory, ignore_errors=True)

    def delayed(self, address):
        """Returns an address that leads to `address` with the system's network delay."""
        if not self.delay_ms:
            return address
        process = self.enter_context(
            subprocess.Popen(
                [self.loadgen, "delay", address, str(self.delay_ms / 1e3)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                text=True,
                preexec_fn=prepare_proxy,
            )
        )
        self.callback(process.kill)
        line = process.stdout.readline()
        check(line.startswith("listening "), "could not start loadgen delay")
        return line.split()[1]

    def prepare_flush_delay(self):
        """Returns the environment variables that give a server the system's flush delay."""
        if not self.flush_delay_ms:
            return {}
        library = self.directory / "slow_flush.so"
        delay = f"-DFLUSH_DELAY_NS={round(self.flush_delay_ms * 1e6)}L"
        output(os.environ.get("CC", "cc"), "-O2", "-Wall", "-shared", "-fPIC", delay, "-o", library, SLOW_FLUSH)
        # PostgreSQL can run as another user.
        library.chmod(0o755)
        return {"LD_PRELOAD": str(library)}

    def measure(self, groups, seconds):
        """Runs groups of clients concurrently, e.g. [("read", 8), ("write", 8)]. Returns one report per group."""
        flags = ["--protocol", self.protocol, "--seconds", seconds, "--warmup", min(0.2, seconds)]
        reports = LoadRun(self.loadgen, self.address(), groups, *flags).reports()
        for (workload, _), report in zip(groups, reports):
            self.acknowledged_rows += report["completed"] * ROWS_PER_OPERATION.get(workload, 0)
            report["per_s"] *= ROWS_PER_OPERATION.get(workload, 1)
        self.wait_idle()
        return reports

    def run_application(self, variant, *args):
        return output(sys.executable, APPLICATION, json.dumps(self.describe_database(variant)), *args)

    def measure_application(self, workload, clients, variant, seconds):
        """Runs a workload of the Django application, and returns its report."""
        report = json.loads(self.run_application(variant, workload, clients, seconds))
        self.acknowledged_rows += report.pop("inserted_rows")
        self.wait_idle()
        return report

    def wait_idle(self):
        """Waits for replicas to catch up, so that they do not take CPU time from the next system's run."""

    def create_schema(self, **dialect):
        create_tables(self, **dialect)
        if self.has_deferred_key:
            self.execute("CREATE TABLE card (account INTEGER REFERENCES account DEFERRABLE INITIALLY DEFERRED)")
        if self.has_application:
            self.run_application({}, "create")

    def verify(self):
        if self.flush_delay_ms:
            for log in self.list_logs():
                check("slow_flush: delaying" in log.read_text(), f"could not delay the flushes of the server of {log}")
        rows = self.query_integer("SELECT count(*) FROM bench_write")
        if self.has_application:
            rows += self.query_integer("SELECT count(*) FROM bench_uuid_write")
            deltas = " UNION ALL ".join(f"SELECT delta FROM {table}" for table in HISTORY_TABLES)
            history = f"({deltas}) AS history"
            rows += self.query_integer(f"SELECT count(*) FROM {history}")
            expected = self.query_integer(f"SELECT coalesce(sum(delta), 0) FROM {history}")
            for table in ("branches", "tellers", "accounts"):
                total = self.query_integer(f"SELECT sum(balance) FROM pgbench_{table}")
                check(total == expected, f"the {table} have a balance of {total} instead of {expected}", Violation)
        check(
            rows == self.acknowledged_rows,
            f"{self.acknowledged_rows} rows were acknowledged, but {rows} exist",
            Violation,
        )
        total = self.query_integer("SELECT sum(balance) FROM account")
        check(total == ACCOUNTS * BALANCE, f"the total balance changed to {total}", Violation)


class RaftCluster(System):
    """Nodes of `quorlited` or `rqlited`. Uses only the flags and endpoints that the two have in common."""

    # The flags of every node.
    flags = ()

    def __init__(self, binary, *args):
        super().__init__(*args)
        self.binary = binary

    def start(self, nodes):
        self.start_servers(nodes)
        self.create_schema()
        self.wait_idle()

    def start_servers(self, nodes):
        env = self.prepare_flush_delay()
        self.cluster = Cluster(nodes, self.binary, env_for_node=lambda _: env, directory=self.directory)
        self.callback(self.cluster.kill_all)
        if nodes > 1:
            advertised = [self.delayed(node.raft_addr) for node in self.cluster.nodes]
            for node, address in zip(self.cluster.nodes, advertised):
                node.flags = ["-raft-adv-addr", address, "-bootstrap-expect", nodes, "-join", ",".join(advertised)]
        for node in self.cluster.nodes:
            node.flags = [*node.flags, *self.flags]
        if self.has_deferred_key:
            for node in self.cluster.nodes:
                node.flags = [*node.flags, "-fk"]
        if self.has_application:
            self.client_addresses = {node: self.delayed(f"127.0.0.1:{node.http_port}") for node in self.cluster.nodes}
            for node, address in self.client_addresses.items():
                node.flags = [*node.flags, "-http-adv-addr", address]
        self.cluster.start(timeout_s=60)

    def address(self):
        return f"127.0.0.1:{self.cluster.leader().http_port}"

    def describe_database(self, variant):
        """Returns Django's settings. `variant` has its `OPTIONS`, and can list a follower instead of the leader."""
        options = dict(variant)
        node = self.cluster.followers()[0] if options.pop("lists_follower", False) else self.cluster.leader()
        return {"ENGINE": "quorlite.django", "NAME": f"http://{self.client_addresses[node]}", "OPTIONS": options}

    def execute(self, sql):
        self.cluster.leader().execute(sql)

    def query_integer(self, sql):
        return self.cluster.leader().query(sql, "strong")[0][0]

    def list_logs(self):
        return [node.log for node in self.cluster.nodes]

    def list_pids(self):
        return [node.process.pid for node in self.cluster.nodes]

    def wait_idle(self):
        wait_for(lambda: len({node.applied() for node in self.cluster.nodes}) == 1, "the followers to catch up")


class RqliteCluster(RaftCluster):
    """Nodes of `rqlited`."""

    flags = (RQLITE_READERS_FLAG,)


class PostgresInstallation:
    """PostgreSQL's programs, and an empty data directory of which each server gets a copy."""

    def __init__(self, programs, directory):
        if programs is None:
            found = sorted(
                pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: float(path.parts[-3])
            )
            check(found, "PostgreSQL is not installed; run apt-get install postgresql, or set --postgres-dir")
            programs = found[-1].parent
        self.programs = programs.resolve()
        for name in ("postgres", "initdb", "psql"):
            check((self.programs / name).exists(), f"{self.programs} does not contain {name}; set --postgres-dir")
        # PostgreSQL refuses to run as root.
        self.owner = {}
        if os.geteuid() == 0:
            user = pwd.getpwnam("nobody")
            self.owner = {"user": user.pw_uid, "group": user.pw_gid}
            directory.chmod(0o755)
        self.version = output(self.programs / "postgres", "--version").split()[2]
        self.template = directory / "postgres-template"
        self.template.mkdir()
        self.take_ownership(self.template)
        self.run(
            self.programs / "initdb", "-D", self.template, "-U", "postgres", "-A", "trust", "--no-sync", "--no-locale"
        )

    def take_ownership(self, path):
        if self.owner:
            shutil.chown(path, **self.owner)

    def run(self, *args):
        """Runs a program as the owner of the data directories, and returns its output."""
        done = subprocess.run([str(word) for word in args], capture_output=True, text=True, cwd="/", **self.owner)
        check(done.returncode == 0, f"{args[0]} failed: {done.stderr.strip()}")
        return done.stdout.strip()


class Postgres(System):
    """A primary, and a synchronous standby if there is more than one node. As in a Raft cluster of three, a commit then
    waits for an fsync on two servers. All settings are the defaults, except for the connection limit.
    """

    protocol = "postgres"

    def __init__(self, installation, *args):
        super().__init__(*args)
        self.installation = installation
        self.servers = []

    def start(self, nodes):
        self.start_servers(nodes)
        if self.has_application:
            self.client_address = self.delayed(self.address())
        self.create_schema(generated_key="BIGSERIAL", padded_key="lpad(k::text, 40, '0')")
        self.execute("VACUUM ANALYZE bench_read, account")

    def start_servers(self, nodes):
        self.installation.take_ownership(self.directory)
        self.env = {**os.environ, **self.prepare_flush_delay()}
        self.port, standby_port = free_ports(2)
        if nodes == 1:
            self.start_server("primary", self.port)
        else:
            self.start_server("primary", self.port, "synchronous_standby_names=*")
            host, port = self.delayed(self.address()).split(":")
            self.start_server("standby", standby_port, f"primary_conninfo=host={host} port={port} user=postgres")
            wait_for(
                lambda: self.execute("SELECT sync_state FROM pg_stat_replication") == "sync", "the synchronous standby"
            )

    def start_server(self, name, port, *settings):
        data, log = self.directory / name, self.directory / f"{name}.log"
        self.installation.run("cp", "-a", self.installation.template, data)
        if name == "standby":
            (data / "standby.signal").touch()
        settings = [
            f"port={port}",
            "listen_addresses=127.0.0.1",
            "unix_socket_directories=",
            "max_connections=300",
            *settings,
        ]
        line = [self.installation.programs / "postgres", "-D", data, *(f"--{setting}" for setting in settings)]
        with open(log, "wb") as file:
            server = self.enter_context(
                subprocess.Popen(
                    line,
                    stdin=subprocess.DEVNULL,
                    stdout=file,
                    stderr=file,
                    cwd="/",
                    env=self.env,
                    preexec_fn=die_with_parent,
                    **self.installation.owner,
                )
            )
        self.servers.append(server)
        # An immediate shutdown, which also stops the server's child processes.
        self.callback(server.send_signal, signal.SIGQUIT)

        def is_ready():
            check(server.poll() is None, f"the PostgreSQL {name} exited: {log.read_text().strip()[-600:]}")
            return "ready to accept" in log.read_text()

        wait_for(is_ready, f"the PostgreSQL {name}", timeout_s=60)

    def address(self):
        return f"127.0.0.1:{self.port}"

    def describe_database(self, _variant):
        host, port = self.client_address.split(":")
        engine = "django.db.backends.postgresql"
        return {"ENGINE": engine, "NAME": "postgres", "USER": "postgres", "HOST": host, "PORT": port}

    def execute(self, sql):
        psql = self.installation.programs / "psql"
        return self.installation.run(psql, "-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-X", "-At", "-c", sql)

    def query_integer(self, sql):
        return int(self.execute(sql))

    def list_logs(self):
        return list(self.directory.glob("*.log"))

    def list_pids(self):
        return [server.pid for server in self.servers]


class SerializablePostgres(Postgres):
    """Runs the Django application at the isolation level that Quorlite always has."""

    def describe_database(self, variant):
        # A sequential scan of a small table takes a predicate lock on all of it, so all transactions would conflict.
        options = {"options": "-c default_transaction_isolation=serializable -c enable_seqscan=off"}
        return {**super().describe_database(variant), "OPTIONS": options}
