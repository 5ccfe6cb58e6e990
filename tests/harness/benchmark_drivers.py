"""The benchmark's section `drivers`: the CPU time of our drivers and the shell, beside PostgreSQL's and SQLite's tools.

Applications pay for a driver as well as for the server, so each run measures both. It uses one server of each system,
because replication would hide the cost of the interface.

Each driver has a program in tests/performance/drivers, with the arguments `quorlite|postgresql HOST:PORT`. The program
reads lines such as `point 200`, runs that workload for the keys 1 to 200, and prints the sum of the keys that it has
read back. It keeps running between workloads, so that its start and most JIT compilation are not measured.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import platform
import re
import resource
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator

import psutil

from harness.benchmark_systems import Postgres, PostgresInstallation, RaftCluster, System
from harness.cluster import ROOT, Violation, check, die_with_parent, output

PROGRAMS = ROOT / "tests/performance/drivers"
PGJDBC_VERSION = "42.7.15"
ITEM_COLUMNS = "(id INTEGER PRIMARY KEY, name TEXT, price DOUBLE PRECISION, note TEXT)"
NOTE = "a note of about forty characters in all"

# The larger size of each workload. The smaller size is a tenth of it.
DRIVER_SIZES = {"point": 2_000, "transaction": 500, "insert": 10_000, "rows": 100_000, "blobs": 200}
SHELL_SIZES = {"import": 500_000, "export": 500_000, "migrate": 1_000}
# The runs of a workload before it is measured. Until then, JIT compilation would take most of the CPU time.
WARMUP_RUNS = {"python": 1, "javascript": 3, "go": 1, "java": 15}
TABLES_TO_EMPTY = {"insert": "new_item", "blobs": "file"}


@dataclasses.dataclass
class Build:
    """A version of Quorlite. Its shell is in the same directory as its server."""

    server: pathlib.Path
    clients: pathlib.Path


def read_cpu_s(pid: int) -> float:
    """Returns the CPU time of a process and its descendants, including the descendants that have exited."""
    root = psutil.Process(pid)
    while True:
        with contextlib.suppress(OSError, psutil.Error):
            processes = [root, *root.children(recursive=True)]
            # This is the clock of clock_getcpuclockid(3). /proc counts only in steps of 10 ms.
            total = sum(time.clock_gettime(~process.pid << 3 | 2) for process in processes)
            times = root.cpu_times()
            # A child that has exited in the meantime would count twice.
            if processes[1:] == root.children(recursive=True):
                return total + times.children_user + times.children_system
        check(root.is_running(), f"the process {pid} has exited")


def read_finished_children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def read_servers_cpu_s(system: System | None) -> float:
    return sum(read_cpu_s(pid) for pid in system.list_pids()) if system else 0


def make_run(client_s: float, servers_s: float) -> dict[str, float]:
    return {"client_ms": round(client_s * 1e3, 2), "servers_ms": round(servers_s * 1e3, 2)}


def build_python(clients: pathlib.Path, _directory: pathlib.Path) -> tuple[list, str]:
    command = ["env", f"PYTHONPATH={clients / 'python/src'}", sys.executable, PROGRAMS / "workloads.py"]
    psycopg = output(sys.executable, "-c", "import psycopg; print(psycopg.__version__)")
    return command, f"psycopg {psycopg} on Python {platform.python_version()}"


def build_javascript(clients: pathlib.Path, directory: pathlib.Path) -> tuple[list, str]:
    quietly = ("--ignore-scripts", "--no-audit", "--no-fund")
    output("npm", "install", "--no-save", *quietly, cwd=clients / "js")
    output("npm", "pack", "--pack-destination", directory, cwd=clients / "js")
    output("npm", "install", "--no-save", *quietly, *directory.glob("*.tgz"), cwd=directory)
    pg = json.loads((directory / "package.json").read_text())["dependencies"]["pg"]
    return ["node", directory / "workloads.js"], f"node-postgres {pg} on Node.js {output('node', '--version')[1:]}"


def build_go(clients: pathlib.Path, directory: pathlib.Path) -> tuple[list, str]:
    output("go", "mod", "edit", f"-replace=quorlite={clients / 'go'}", cwd=directory)
    output("go", "build", "-buildvcs=false", "-o", "workloads", cwd=directory)
    pgx = re.search(r"pgx/v5 v(\S+)", (directory / "go.mod").read_text())[1]
    return [directory / "workloads"], f"pgx {pgx} on Go {output('go', 'env', 'GOVERSION')[2:]}"


def build_java(clients: pathlib.Path, directory: pathlib.Path) -> tuple[list, str]:
    pgjdbc = [f"-Dartifact=org.postgresql:postgresql:{PGJDBC_VERSION}", f"-DoutputDirectory={directory}"]
    copy = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"
    output("mvn", "--batch-mode", "--quiet", "package", copy, *pgjdbc, cwd=clients / "java")
    shutil.copy(max((clients / "java/target").glob("quorlite-jdbc-*.jar"), key=os.path.getmtime), directory)
    output("javac", "Workloads.java", cwd=directory)
    java = output("javac", "--version").split()[1]
    return ["java", "-cp", f"{directory}:{directory}/*", "Workloads"], f"pgJDBC {PGJDBC_VERSION} on Java {java}"


# Each function builds a driver's program in a copy of PROGRAMS. It returns the command, and describes PostgreSQL's driver.
BUILDERS = {"python": build_python, "javascript": build_javascript, "go": build_go, "java": build_java}
INTERFACES = (*BUILDERS, "shell")


class DriverProgram(contextlib.ExitStack):
    """A running program of tests/performance/drivers."""

    def __init__(self, command: list, system: System) -> None:
        super().__init__()
        self.system = system
        arguments = ["postgresql" if isinstance(system, Postgres) else "quorlite", system.address()]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self.process = self.enter_context(subprocess.Popen([*command, *arguments], preexec_fn=die_with_parent, **pipes))
        self.callback(self.process.kill)

    def measure(self, workload: str, size: int) -> dict[str, float]:
        if table := TABLES_TO_EMPTY.get(workload):
            self.system.execute(f"{'TRUNCATE' if isinstance(self.system, Postgres) else 'DELETE FROM'} {table}")
        client_s, servers_s = read_cpu_s(self.process.pid), read_servers_cpu_s(self.system)
        print(workload, size, file=self.process.stdin, flush=True)
        printed = self.process.stdout.readline().strip()
        check(printed, f"{self.process.args} has failed in the workload {workload}")
        run = make_run(read_cpu_s(self.process.pid) - client_s, read_servers_cpu_s(self.system) - servers_s)
        expected = size * (size + 1) // 2
        check(int(printed) == expected, f"the keys of {workload} add up to {printed} instead of {expected}", Violation)
        return run


@dataclasses.dataclass
class DriverBenchmark:
    """The settings of the section. Its results have a case for each interface, workload and size."""

    builds: dict[str, Build]
    postgres: PostgresInstallation | None
    directory: pathlib.Path
    rounds: int
    # Multiplies every size.
    scale: float

    def measure(self, interfaces: list[str]) -> dict:
        cases, peers = [], []
        for interface in interfaces:
            runs, peer = self.measure_shell() if interface == "shell" else self.measure_driver(interface)
            peers.append(peer)
            for (workload, size), runs_by_system in runs.items():
                cases.append({"interface": interface, "workload": workload, "size": size, "runs": runs_by_system})
        return {"rounds": self.rounds, "peers": peers, "cases": cases}

    def list_sizes(self, larger_size: int) -> tuple[int, int]:
        smaller_size = max(round(larger_size * self.scale / 10), 1)
        return smaller_size, 10 * smaller_size

    def list_systems(self) -> list[str]:
        return [*self.builds, *(["postgresql"] if self.postgres else [])]

    @contextlib.contextmanager
    def start_system(self, name: str) -> Iterator[System]:
        settings = (None, self.directory / name, 0)
        build = self.builds.get(name)
        with RaftCluster(build.server, *settings) if build else Postgres(self.postgres, *settings) as system:
            system.start_servers(1)
            yield system

    def create_driver_tables(self, system: System) -> None:
        size = self.list_sizes(max(DRIVER_SIZES.values()))[1]
        keys = f"WITH RECURSIVE keys(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM keys WHERE id < {size})"
        is_postgres = isinstance(system, Postgres)
        for sql in (
            f"CREATE TABLE item {ITEM_COLUMNS}",
            f"CREATE TABLE new_item {ITEM_COLUMNS}",
            "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER)",
            f"CREATE TABLE file (id INTEGER PRIMARY KEY, content {'BYTEA' if is_postgres else 'BLOB'})",
            f"{keys} INSERT INTO item SELECT id, 'item ' || id, id + 0.5, '{NOTE}' FROM keys",
            "INSERT INTO account SELECT id, 0 FROM item",
            *(["VACUUM ANALYZE"] if is_postgres else []),
        ):
            system.execute(sql)

    def measure_driver(self, language: str) -> tuple[dict, str]:
        """Returns the runs by workload, size and system, and the description of PostgreSQL's driver."""
        commands, runs = {}, {}
        for name, build in self.builds.items():
            copy = shutil.copytree(PROGRAMS, self.directory / f"{name}-{language}")
            commands[name], peer = BUILDERS[language](build.clients, copy)
        commands["postgresql"] = commands["quorlite"]
        with contextlib.ExitStack() as stack:
            programs = {}
            for name in self.list_systems():
                system = stack.enter_context(self.start_system(name))
                self.create_driver_tables(system)
                programs[name] = stack.enter_context(DriverProgram(commands[name], system))
            for workload, larger_size in DRIVER_SIZES.items():
                sizes = self.list_sizes(larger_size)
                for program in [*programs.values()] * WARMUP_RUNS[language]:
                    program.measure(workload, sizes[1])
                for number in range(self.rounds):
                    for size in sizes:
                        for name in reversed(programs) if number % 2 else programs:
                            record_run(runs, language, (workload, size), name, programs[name].measure(workload, size))
        return runs, peer

    def measure_shell(self) -> tuple[dict, str]:
        """Like `measure_driver`. Every round starts with empty databases."""
        runs = {}
        for rows, files in zip(self.list_sizes(SHELL_SIZES["import"]), self.list_sizes(SHELL_SIZES["migrate"])):
            inputs = ShellInputs(self.directory / f"shell-{rows}-{files}", rows, files)
            for _ in range(self.rounds):
                for name in [*self.list_systems(), "sqlite3"]:
                    with contextlib.nullcontext() if name == "sqlite3" else self.start_system(name) as system:
                        for key, run in inputs.measure(system, self.list_shell_commands(name, system, inputs)).items():
                            record_run(runs, "shell", key, name, run)
        return runs, f"sqlite3 {output('sqlite3', '--version').split()[0]}"

    def list_shell_commands(self, name: str, system: System | None, inputs: "ShellInputs") -> dict[str, list]:
        """Returns the command of each workload, and under `sql` a command to which a statement can be appended."""
        if name == "sqlite3":
            sqlite = ["sqlite3", "-bail", inputs.database]
            return {
                "sql": sqlite,
                "import": [*sqlite, f".import --csv --skip 1 {inputs.rows} item"],
                "export": [*sqlite, ".mode csv", ".headers on", f".once {inputs.exported}", "SELECT * FROM item"],
                "migrate": [*sqlite, f".read {inputs.script}"],
            }
        host, port = system.address().split(":")
        if name == "postgresql":
            psql = [
                self.postgres.programs / "psql",
                "-h",
                host,
                "-p",
                port,
                "-U",
                "postgres",
                "-Xq",
                "-vON_ERROR_STOP=1",
            ]
            return {
                "sql": [*psql, "-c"],
                "import": [*psql, "-c", rf"\copy item FROM '{inputs.rows}' CSV HEADER"],
                "export": [*psql, "-c", rf"\copy item TO '{inputs.exported}' CSV HEADER"],
                "migrate": [*psql, "-f", inputs.script],
            }
        shell, address = self.builds[name].server.with_name("quorlite"), ["-H", host, "-p", port]
        return {
            "sql": [shell, *address, "-e"],
            "import": [shell, *address, "-e", f".import {inputs.rows} item"],
            "export": [shell, *address, "-e", f".export {inputs.exported} item"],
            "migrate": [shell, "migrate", *address, inputs.migrations],
        }


class ShellInputs:
    """A CSV file and migrations that each create a table. For psql and sqlite3, one script contains all migrations."""

    def __init__(self, directory: pathlib.Path, row_count: int, file_count: int) -> None:
        self.sizes = {"import": row_count, "export": row_count, "migrate": file_count}
        self.rows, self.exported = directory / "rows.csv", directory / "exported.csv"
        self.migrations, self.script = directory / "migrations", directory / "migrations.sql"
        self.database = directory / "sqlite.db"
        self.migrations.mkdir(parents=True)
        lines = (f"{key},item {key},{key}.5,{NOTE}\n" for key in range(1, row_count + 1))
        self.rows.write_text("id,name,price,note\n" + "".join(lines))
        script = "CREATE TABLE migration (name TEXT PRIMARY KEY);\n"
        for number in range(1, file_count + 1):
            sql = f"CREATE TABLE table_{number} (id INTEGER PRIMARY KEY, name TEXT);\n"
            (self.migrations / f"{number}_table.sql").write_text(sql)
            script += f"BEGIN;\n{sql}INSERT INTO migration VALUES ('{number}_table');\nCOMMIT;\n"
        self.script.write_text(script)

    def measure(self, system: System | None, commands: dict[str, list]) -> dict:
        """Runs all workloads on an empty database, and returns their runs by workload and size."""
        self.database.unlink(missing_ok=True)
        self.exported.unlink(missing_ok=True)
        output(*commands["sql"], f"CREATE TABLE item {ITEM_COLUMNS}")
        runs = {}
        for workload, size in self.sizes.items():
            client_s, servers_s = read_finished_children_cpu_s(), read_servers_cpu_s(system)
            output(*commands[workload])
            client_s = read_finished_children_cpu_s() - client_s
            runs[workload, size] = make_run(client_s, read_servers_cpu_s(system) - servers_s)
        # sqlite3 quotes every text that has a space.
        exported = self.exported.read_text().replace('"', "")
        check(exported == self.rows.read_text(), "the exported rows differ from the imported rows", Violation)
        output(*commands["sql"], f"SELECT * FROM table_{self.sizes['migrate']}")
        return runs


def record_run(runs: dict, interface: str, key: tuple[str, int], system: str, run: dict[str, float]) -> None:
    runs.setdefault(key, {}).setdefault(system, []).append(run)
    times = f"client {run['client_ms']:,.0f} ms, servers {run['servers_ms']:,.0f} ms"
    print(f"  {interface}, {key[0]}, size {key[1]:,}, {system}: {times}", file=sys.stderr, flush=True)
