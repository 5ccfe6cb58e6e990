"""Compares Quorlite with PostgreSQL, and prints the results as Markdown.

Sections (all by default, which takes about 40 minutes):

  pages         a Django page of ten queries, with network delay for the nodes and the client
  orm           Django transactions of two inserts and two updates from eight delayed clients, by mode and kind of key
  pgbench       pgbench's transaction from eight delayed clients, with each kind of key and both isolation levels
  raw           fsync and plain SQLite, without a server
  latency       the tail latency of a single writer on one node
  writes        durable writes on three nodes and on one node
  delay         durable writes and transactions on three nodes, with network delay between them
  flush         durable writes on three nodes, with 1 ms added to each flush
  reads         point reads, alone and during a write load
  transactions  transfers over libSQL's protocol, with BEGIN IMMEDIATE and BEGIN CONCURRENT, and as one request
  drivers       the CPU time of the four drivers and the shell, beside PostgreSQL's drivers, psql and sqlite3
  optimized     the server from scripts/release compared with --bin; runs only with --optimized

The systems' runs alternate, and the results are medians. Fails if a request fails, an acknowledged row is missing, or
transfers change the total balance. Use release builds on an idle machine. docs/internals/benchmarks.md describes the
method.

--write runs only the cases that the documentation shows, which takes about 30 minutes, and replaces all of its results.
`--write drivers` replaces only the results of that section, which takes about 5 minutes.
"""

import argparse
import contextlib
import dataclasses
import functools
import hashlib
import importlib.metadata
import importlib.util
import json
import os
import pathlib
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time

from harness.benchmark_drivers import INTERFACES, Build, DriverBenchmark
from harness.benchmark_report import RESULTS, SLOW_FLUSH_WRITES, format_section, is_published, publish
from harness.benchmark_systems import Postgres, PostgresInstallation, RaftCluster, RqliteCluster, SerializablePostgres
from harness.cluster import ROOT, check, output, run_program

RAFT_SYSTEMS = ("quorlite", "baseline", "rqlite")
SQL_SYSTEMS = (*RAFT_SYSTEMS, "postgresql")
# rqlite has no interactive transactions.
TRANSACTION_SYSTEMS = ("quorlite", "baseline", "postgresql")
PGBENCH_SYSTEMS = ("quorlite", "postgresql", "serializable")
BUILDS = ("quorlite", "optimized")

APPLICATION_SECTIONS = ("pages", "orm", "pgbench")
# The application sections run with this delay in each direction, which is typical within a region, and with --delay-ms.
SHORT_DELAY_MS = 0.25


@dataclasses.dataclass
class Case:
    """Groups of clients that run concurrently. Each group is a row of the results: (title, workload, clients)."""

    nodes: int
    groups: list
    systems: tuple = SQL_SYSTEMS
    # Whether the schema has an enforced, deferred foreign key, as every Django schema does.
    has_deferred_key: bool = False
    # For a workload of the Django application, how it connects to Quorlite. See `RaftCluster.describe_database`.
    variant: dict | None = None
    # Added to every flush of every server.
    flush_delay_ms: float = 0

    def describe_servers(self):
        """Returns a value that is equal for cases that can run on the same servers."""
        return self.nodes, self.has_deferred_key, self.flush_delay_ms


def make_application_case(title, workload, clients, systems=("quorlite", "postgresql"), **variant):
    return Case(3, [(title, workload, clients)], systems, has_deferred_key=True, variant=variant)


REPLICATED_WRITES = [Case(3, [("3 nodes", "write", clients)]) for clients in (1, 8, 64, 256)]
SECTIONS = {
    "pages": [
        make_application_case("A follower in the URL", "page", 1, lists_follower=True),
        make_application_case("The leader in the URL", "page", 1),
    ],
    "orm": [
        make_application_case(f"`BEGIN {mode}`, {keys}", workload, 8, transaction_mode=mode)
        for mode, keys, workload in (
            ("IMMEDIATE", "automatic keys", "order"),
            ("CONCURRENT", "automatic keys", "order"),
            ("CONCURRENT", "UUID keys", "order-uuid"),
        )
    ],
    "pgbench": [
        make_application_case(f"`BEGIN {mode}`, {keys}", workload, 8, PGBENCH_SYSTEMS, transaction_mode=mode)
        for mode, keys, workload in (
            ("IMMEDIATE", "automatic keys", "pgbench"),
            ("CONCURRENT", "automatic keys", "pgbench"),
            ("CONCURRENT", "no key", "pgbench-keyless"),
            ("CONCURRENT", "UUID keys", "pgbench-uuid"),
            ("CONCURRENT", "UUID keys, `WITHOUT ROWID`", "pgbench-clustered"),
        )
    ],
    "raw": [],
    "latency": [Case(1, [("1 node", "write", 1)])],
    "writes": [
        *REPLICATED_WRITES,
        Case(1, [("1 node", "write", 64)]),
        Case(1, [("1 node, 1,000 rows per request", "bulk", 1)], RAFT_SYSTEMS),
    ],
    "delay": [
        *REPLICATED_WRITES[1:],
        Case(3, [("`BEGIN IMMEDIATE`", "transfer", 8)], TRANSACTION_SYSTEMS),
        *(Case(3, [("3 nodes, deferred foreign key", "write", clients)], has_deferred_key=True) for clients in (8, 64)),
    ],
    "flush": [
        Case(3, [(SLOW_FLUSH_WRITES.title, "write", clients)], flush_delay_ms=1)
        for clients in SLOW_FLUSH_WRITES.page_clients
    ],
    "reads": [
        *(Case(1, [("1 node", "read", clients)]) for clients in (1, 64)),
        *(Case(3, [("3 nodes, `linearizable`", "linearizable-read", clients)]) for clients in (1, 64)),
        Case(3, [("3 nodes, reads during writes", "read", 8), ("3 nodes, the concurrent writes", "write", 8)]),
    ],
    "transactions": [
        *(
            Case(3, [(title, workload, clients)], TRANSACTION_SYSTEMS)
            for clients in (1, 8, 64)
            for title, workload in (("`BEGIN IMMEDIATE`", "transfer"), ("`BEGIN CONCURRENT`", "concurrent-transfer"))
        ),
        Case(3, [("`BEGIN IMMEDIATE`, five requests", "five-request-transfer", 8)], TRANSACTION_SYSTEMS),
        Case(3, [("`BEGIN CONCURRENT`, five requests", "five-request-concurrent-transfer", 8)], TRANSACTION_SYSTEMS),
        Case(3, [("One atomic request", "atomic-transfer", 8)]),
    ],
    "drivers": [],
    "optimized": [
        Case(3, [group], BUILDS)
        for group in (
            ("Durable writes", "write", 64),
            ("Linearizable point reads", "linearizable-read", 64),
            ("`BEGIN IMMEDIATE`", "transfer", 8),
            ("`BEGIN CONCURRENT`", "concurrent-transfer", 8),
        )
    ],
}
# Multiples of --seconds. The 99.9th percentile needs thousands of writes.
DURATION_FACTORS = {"latency": 2}


def list_published_cases(section):
    return [
        case
        for case in SECTIONS[section]
        if any(is_published(section, title, clients) for title, _, clients in case.groups)
    ]


def measure_case(system, case, seconds):
    """Returns a report for each group of `case`."""
    groups = [group[1:] for group in case.groups]
    if case.variant is None:
        return system.measure(groups, seconds)
    return [system.measure_application(*groups[0], case.variant, seconds)]


def measure_cases(cases, starters, delay_ms, rounds, seconds, directory, loadgen):
    """Starts each system, runs the cases, which must all need the same servers, and returns their rows."""
    rows = [[{"title": title, "clients": clients, "runs": {}} for title, _, clients in case.groups] for case in cases]
    with contextlib.ExitStack() as stack:
        systems = {}
        for name, create in starters.items():
            if any(name in case.systems for case in cases):
                systems[name] = stack.enter_context(create(loadgen, directory / name, delay_ms))
                systems[name].has_deferred_key = cases[0].has_deferred_key
                systems[name].has_application = cases[0].variant is not None
                systems[name].flush_delay_ms = cases[0].flush_delay_ms
                systems[name].start(cases[0].nodes)
        # Otherwise, the kernel would write the new files to disk during the first runs.
        os.sync()
        for number in range(rounds):
            for case, case_rows in zip(cases, rows):
                names = [name for name in systems if name in case.systems]
                # Reverse the order in every other round, so that no system always runs after the same system.
                for name in reversed(names) if number % 2 else names:
                    reports = measure_case(systems[name], case, seconds)
                    for row, report in zip(case_rows, reports):
                        run = {field: round(value, 4) for field, value in report.items() if value is not None}
                        row["runs"].setdefault(name, []).append(run)
                        print(
                            f"  round {number + 1}, {row['title']}, clients: {row['clients']}, {name}: {report['per_s']:,.0f}/s"
                            + (f", retries: {report['retries']}" if "retries" in report else ""),
                            file=sys.stderr,
                            flush=True,
                        )
        for system in systems.values():
            system.verify()
    return [row for case_rows in rows for row in case_rows]


def measure_section(name, args, starters, directory):
    seconds = round(args.seconds * DURATION_FACTORS.get(name, 1), 3)
    section = {"rounds": args.rounds, "seconds": seconds}
    if name == "raw":

        def measure_raw():
            with tempfile.TemporaryDirectory(dir=directory) as files:
                return json.loads(output(args.loadgen, "baselines", files, seconds))

        return {**section, "runs": [measure_raw() for _ in range(args.rounds)]}
    selected = list_published_cases(name) if args.write else SECTIONS[name]
    if name in APPLICATION_SECTIONS:
        rows = [
            {**row, "round_trip_ms": 2 * delay_ms}
            for delay_ms in (SHORT_DELAY_MS, args.delay_ms)
            for row in measure_cases(selected, starters, delay_ms, args.rounds, seconds, directory, args.loadgen)
        ]
        packages = ", ".join(f"{package} {importlib.metadata.version(package)}" for package in ("Django", "psycopg"))
        return {**section, "packages": f"Python {platform.python_version()}, {packages}", "cases": rows}
    delay_ms = args.delay_ms if name == "delay" else 0
    rows = []
    for servers in dict.fromkeys(case.describe_servers() for case in selected):
        cases = [case for case in selected if case.describe_servers() == servers]
        rows += measure_cases(cases, starters, delay_ms, args.rounds, seconds, directory, args.loadgen)
    return {**section, "delay_ms": delay_ms, "cases": rows}


def measure_drivers(args, installation, directory):
    builds = {"quorlite": Build(args.bin, ROOT / "clients")}
    if args.baseline or args.baseline_clients:
        builds["baseline"] = Build(args.baseline or args.bin, args.baseline_clients or ROOT / "clients")
    return DriverBenchmark(builds, installation, directory, args.rounds, args.scale).measure(
        args.interface or INTERFACES
    )


def read_version(binary):
    printed = subprocess.run([binary, "-version"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
    check(len(printed.split()) > 1, f"could not read the version of {binary} from {printed!r}")
    return printed.split()[1]


def describe_environment(args, directory):
    """Returns the machine and the programs, as results.json records them."""
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return {
        "CPU": model[1] if model else platform.machine(),
        "CPU cores": len(os.sched_getaffinity(0)),
        "Kernel": f"Linux {platform.release().split('-')[0]}",
        "File system": output("df", "--output=fstype", directory).split()[-1],
        "Quorlite": read_version(args.bin),
        "Binary SHA-256": hashlib.sha256(args.bin.read_bytes()).hexdigest(),
    }


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    option = functools.partial(parser.add_argument, type=lambda text: pathlib.Path(text).resolve(), metavar="PATH")
    option(
        "--bin",
        default=ROOT / "target" / "release" / "quorlited",
        help="the quorlited to measure (default: the release build)",
    )
    option("--loadgen", help="the load generator (default: in the same directory as --bin)")
    option("--baseline", help="also measure another build of quorlited, e.g. of an earlier commit")
    option("--baseline-clients", help="in the drivers section, also measure another copy of the directory clients")
    option(
        "--optimized", help="the quorlited that scripts/release built from the same commit, for the optimized section"
    )
    option("--rqlited", help="also measure this rqlited")
    option("--postgres-dir", help="the directory of PostgreSQL's programs (default: the newest in /usr/lib/postgresql)")
    option(
        "--dir",
        help="where to store the databases, which selects the disk to measure (default: the temporary directory)",
    )
    parser.add_argument("--without", action="append", default=[], choices=["postgresql"], help="omit this system")
    parser.add_argument("--rounds", type=int, default=3, help="number of runs of each system in each case (default: 3)")
    parser.add_argument("--seconds", type=float, default=3, help="duration of a run, excluding its warmup (default: 3)")
    parser.add_argument(
        "--interface", action="append", choices=INTERFACES, help="in the drivers section, measure only this interface"
    )
    parser.add_argument(
        "--scale", type=float, default=1, help="multiplies the sizes in the drivers section (default: 1)"
    )
    parser.add_argument(
        "--delay-ms",
        type=float,
        default=10,
        help="delay in each direction in the sections pages, orm, pgbench and delay (default: 10)",
    )
    parser.add_argument(
        "--write", action="store_true", help="update docs/concepts/performance.md, docs/perf and README.md"
    )
    parser.add_argument("sections", nargs="*", metavar="SECTION", help="one or more of: " + ", ".join(SECTIONS))
    args = parser.parse_intermixed_args()
    if unknown := [name for name in args.sections if name not in SECTIONS]:
        parser.error(f"unknown section {unknown[0]}; choose from {', '.join(SECTIONS)}")
    if "optimized" in args.sections and not args.optimized:
        parser.error("the optimized section requires --optimized; run scripts/release and pass target/pgo/quorlited")
    if args.write:
        for name in ("without", "interface", "baseline", "baseline_clients", "optimized", "rqlited"):
            if getattr(args, name):
                parser.error(f"--write cannot be combined with --{name.replace('_', '-')}")
        if args.sections not in ([], ["drivers"]):
            parser.error("--write cannot be combined with a section other than drivers")
        args.sections = args.sections or [*(name for name in SECTIONS if list_published_cases(name)), "drivers"]
    args.sections = args.sections or [name for name in SECTIONS if name != "optimized" or args.optimized]
    if min(args.rounds, args.seconds, args.scale, args.delay_ms) <= 0:
        parser.error("--rounds, --seconds, --scale and --delay-ms must be positive")
    if args.delay_ms <= SHORT_DELAY_MS and set(args.sections) & set(APPLICATION_SECTIONS):
        parser.error(f"the sections pages, orm and pgbench require a --delay-ms above {SHORT_DELAY_MS}")
    if set(args.sections) & {*APPLICATION_SECTIONS, "drivers"} and not importlib.util.find_spec("psycopg"):
        parser.error(
            "the sections pages, orm, pgbench and drivers require Django and psycopg; "
            "run scripts/install-test-env --group benchmark"
        )
    if "drivers" in args.sections and "shell" in (args.interface or INTERFACES):
        for server in filter(None, (args.bin, args.baseline)):
            if not server.with_name("quorlite").is_file():
                parser.error(f"could not find the shell beside {server}; run cargo build --release -p quorlite")
    if args.sections != ["drivers"]:
        args.loadgen = args.loadgen or args.bin.with_name("loadgen")
    for name in ("bin", "loadgen", "baseline", "optimized", "rqlited"):
        if (program := getattr(args, name)) and not (program.is_file() and os.access(program, os.X_OK)):
            hint = "run cargo build --release -p quorlited -p loadgen, or " if name in ("bin", "loadgen") else ""
            parser.error(f"could not find the program {program}; {hint}set its path with --{name}")
    if args.dir and not args.dir.is_dir():
        parser.error(f"--dir {args.dir} is not a directory")
    return args


def main():
    args = parse_arguments()
    # Exit through an exception, so that the servers are stopped and their files are removed.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="quorlite-benchmark-", dir=args.dir) as temporary:
        directory = pathlib.Path(temporary)
        environment = describe_environment(args, directory)
        binaries = {
            "quorlite": args.bin,
            "baseline": args.baseline,
            "optimized": args.optimized,
        }
        starters = {name: functools.partial(RaftCluster, binary) for name, binary in binaries.items() if binary}
        if args.rqlited:
            starters["rqlite"] = functools.partial(RqliteCluster, args.rqlited)
        installation = None
        if "postgresql" not in args.without:
            installation = PostgresInstallation(args.postgres_dir, directory)
            environment["PostgreSQL"] = installation.version
            starters["postgresql"] = functools.partial(Postgres, installation)
            starters["serializable"] = functools.partial(SerializablePostgres, installation)
        sections = {}
        for name in args.sections:
            began = time.monotonic()
            if name == "drivers":
                section = {**measure_drivers(args, installation, directory), "environment": environment}
            else:
                section = measure_section(name, args, starters, directory)
            print(f"## {name} ({time.monotonic() - began:.0f} s)\n\n{format_section(name, section)}\n", flush=True)
            sections[name] = section
    if args.write and args.sections == ["drivers"]:
        recorded = json.loads(RESULTS.read_text())
        publish({**recorded, "sections": {**recorded["sections"], **sections}})
    elif args.write:
        publish({"environment": environment, "sections": sections})


if __name__ == "__main__":
    run_program("benchmark", main)
