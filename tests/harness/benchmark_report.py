"""Formats the results of the benchmark as Markdown tables and SVG plots, and updates the documentation.

A section's results are a dictionary with its settings and a list of `cases`. Each case has a `title`, a number of
`clients`, and `runs`, which maps a system's name to the load generator's report from each round.

The documentation shows one run of the benchmark, whose `environment` and `sections` are stored in results.json. The
section `drivers` can come from another run, so it has its own `environment`. Its cases have an `interface`, a `workload`
and a `size`, and their runs are CPU times.
"""

import dataclasses
import json
import math
import re
import statistics
import textwrap

from harness.benchmark_systems import RQLITE_READERS_FLAG
from harness.cluster import ROOT, check

PAGE = ROOT / "docs" / "concepts" / "performance.md"
README = ROOT / "README.md"
PLOTS = ROOT / "docs" / "perf"
RESULTS = PLOTS / "results.json"

LABELS = {
    "quorlite": "Quorlite",
    "baseline": "Baseline build",
    "postgresql": "PostgreSQL",
    "serializable": "PostgreSQL, `SERIALIZABLE`",
    "rqlite": "rqlite",
}
INTERFACE_LABELS = {"python": "Python", "javascript": "JavaScript", "go": "Go", "java": "Java", "shell": "Shell"}
# The name of each workload in the section `drivers`, and the unit of its size.
INTERFACE_WORKLOADS = {
    "point": ("Point query", "queries"),
    "transaction": ("Transaction", "transactions"),
    "insert": ("Bulk insert", "rows"),
    "rows": ("Large result", "rows"),
    "blobs": ("Write and read 64 KiB", "BLOBs"),
    "import": ("`.import`", "rows"),
    "export": ("`.export`", "rows"),
    "migrate": ("`migrate`", "files"),
}
COLORS = ["#1f77b4", "#2ca02c", "#d95f02", "#888888", "#9467bd"]
RAW_LABELS = {
    "fsyncs": "Append 256 bytes to a log and fsync",
    "inserts": "SQLite: insert one row per transaction, without fsync",
    "bulk_inserts": "SQLite: insert 1,000 rows per transaction, without fsync (rows)",
    "selects": "SQLite: select one row by key",
}
# The title of each section's plot, and the cases that it shows.
PLOTTED = {
    "writes": ("Durable writes per second", ["3 nodes"]),
    "transactions": ("Transfers per second", ["`BEGIN IMMEDIATE`", "`BEGIN CONCURRENT`"]),
}
GENERATED_BLOCK = re.compile(r"(<!-- benchmark: (\w+) -->\n).*?(<!-- end of benchmark -->)", re.DOTALL)


@dataclasses.dataclass
class PublishedWorkload:
    """The cases with `title` in `section`, which the documentation calls `label`."""

    section: str
    title: str
    label: str
    # The numbers of clients that the performance page shows.
    page_clients: tuple


DJANGO_TRANSACTIONS = PublishedWorkload(
    "orm", "`BEGIN IMMEDIATE`, automatic keys", "Django transactions, `BEGIN IMMEDIATE`, automatic keys", (8,)
)
APPLICATION_WORKLOADS = [
    PublishedWorkload("pages", "A follower in the URL", "Django pages", (1,)),
    DJANGO_TRANSACTIONS,
    *(
        PublishedWorkload("orm", title, f"Django transactions, {title}", (8,))
        for title in ("`BEGIN CONCURRENT`, automatic keys", "`BEGIN CONCURRENT`, UUID keys")
    ),
]
DURABLE_WRITES = PublishedWorkload("writes", "3 nodes", "Durable writes", (1, 8, 64, 256))
SLOW_FLUSH_WRITES = PublishedWorkload(
    "flush", "3 nodes, 1 ms added", "Durable writes, 1 ms added to each flush", (1, 8, 64)
)
SERVER_WORKLOADS = [
    DURABLE_WRITES,
    SLOW_FLUSH_WRITES,
    PublishedWorkload("delay", "3 nodes", "Durable writes", (64,)),
    PublishedWorkload("reads", "3 nodes, `linearizable`", "Linearizable reads", (1, 64)),
    PublishedWorkload("transactions", "`BEGIN IMMEDIATE`", "Transactions, `BEGIN IMMEDIATE`", (1, 8, 64)),
    PublishedWorkload("transactions", "`BEGIN CONCURRENT`", "Transactions, `BEGIN CONCURRENT`", (1, 8, 64)),
    PublishedWorkload("transactions", "One atomic request", "Transactions, one request", (8,)),
]
PGBENCH_WORKLOADS = [
    PublishedWorkload("pgbench", title, title, (8,))
    for title in (
        "`BEGIN IMMEDIATE`, automatic keys",
        "`BEGIN CONCURRENT`, automatic keys",
        "`BEGIN CONCURRENT`, no key",
        "`BEGIN CONCURRENT`, UUID keys",
        "`BEGIN CONCURRENT`, UUID keys, `WITHOUT ROWID`",
    )
]
PUBLISHED_WORKLOADS = [*APPLICATION_WORKLOADS, *PGBENCH_WORKLOADS, *SERVER_WORKLOADS]

# Quorlite's throughput divided by rqlite's, by the number of clients. These ratios come from a separate run with
# --rqlited, so every document that shows them names the version of Quorlite that was measured.
RQLITE_RATIOS_VERSION = "0.3.0"
RQLITE_RATIOS = {
    "Durable writes": {1: 1.8, 8: 2.8, 64: 3.1, 256: 3.1},
    "Durable writes, 20 ms round trip": {8: 1.4, 64: 1.4, 256: 1.9},
    "Bulk inserts, one node": {1: 3.3},
    "Point reads, one node": {1: 1.7, 64: 2.2},
    "Linearizable reads": {1: 1.3, 64: 2.4},
}
RQLITE_RATIOS_NOTE = (
    f"rqlite ran with `{RQLITE_READERS_FLAG}`, so that it reuses its read connections. Without that flag, it parses "
    "the schema again for most concurrent reads, which makes them far slower."
)
RQLITE_LARGE_STATEMENTS_NOTE = (
    "Large statements cost more CPU time than on rqlite, mainly because Quorlite hashes every changed row to detect "
    "replicas that differ. On one node with 400,000 rows, an `UPDATE` of the whole table takes 1.7 to 2.3 times as much "
    "CPU time, and `INSERT … SELECT` takes 1.2 to 1.7 times as much."
)


def is_published(section, title, clients):
    return any(
        (workload.section, workload.title) == (section, title) and clients in workload.page_clients
        for workload in PUBLISHED_WORKLOADS
    )


def median(runs, field):
    return statistics.median(run[field] for run in runs)


def format_ms(value):
    return f"{value:.{3 if value < 0.1 else 2 if value < 10 else 1}f}"


def format_table(header, rows):
    alignment = ["---", *["---:"] * (len(header) - 1)]
    return "\n".join(f"| {' | '.join(map(str, row))} |" for row in [header, alignment, *rows])


def list_systems(cases):
    return [name for name in LABELS if any(name in case["runs"] for case in cases)]


def format_by_system(cases, format_cell, parameter="Clients"):
    """Formats a table with a row for each case and a column for each system."""
    systems = list_systems(cases)
    rows = [
        [
            case["title"],
            case["clients"] if parameter == "Clients" else f"{case['round_trip_ms']:g} ms",
            *(format_cell(case["runs"], name) if name in case["runs"] else "–" for name in systems),
        ]
        for case in cases
    ]
    return format_table(["Workload", parameter, *(LABELS[name] for name in systems)], rows)


def median_ratio(dividends, divisors):
    # The machine's speed drifts, so divide the runs of one round by each other before taking the median.
    return statistics.median(dividend["per_s"] / divisor["per_s"] for dividend, divisor in zip(dividends, divisors))


def format_rate(runs, name):
    rate = f"{median(runs[name], 'per_s'):,.0f}"
    return rate if name == "quorlite" else f"{rate} ({median_ratio(runs['quorlite'], runs[name]):.2f})"


def format_latency(runs, name):
    return " / ".join(format_ms(median(runs[name], field)) for field in ("p50_ms", "p99_ms"))


def format_tail_latency(case):
    rows = [
        [
            LABELS[name],
            format_rate(case["runs"], name),
            *(format_ms(median(case["runs"][name], field)) for field in ("p50_ms", "p99_ms", "p999_ms")),
        ]
        for name in list_systems([case])
    ]
    return format_table(["System", "Writes/s", "p50 (ms)", "p99 (ms)", "p99.9 (ms)"], rows)


def count_round_trips(short, long, name):
    """Returns the round trips per operation. Comparing two delays excludes the time that is not spent in the network."""
    added_ms = median(long["runs"][name], "mean_ms") - median(short["runs"][name], "mean_ms")
    return added_ms / (long["round_trip_ms"] - short["round_trip_ms"])


def pair_by_title(cases):
    """Returns the case with the short delay and the case with the long delay, for each title."""
    return list(zip(cases[: len(cases) // 2], cases[len(cases) // 2 :]))


def format_pages(cases):
    def format_mean(runs, name):
        mean = format_ms(median(runs[name], "mean_ms"))
        return mean if name == "quorlite" else f"{mean} ({median_ratio(runs[name], runs['quorlite']):.2f})"

    systems = list_systems(cases)
    rows = [
        [short["title"], *(f"{count_round_trips(short, long, name):.1f}" for name in systems)]
        for short, long in pair_by_title(cases)
    ]
    return [
        "Mean latency of a page in milliseconds. In parentheses: Quorlite's latency divided by PostgreSQL's.",
        format_by_system(cases, format_mean, "Round trip"),
        "Round trips per page:",
        format_table(["Workload", *(LABELS[name] for name in systems)], rows),
    ]


def format_orm_transactions(cases):
    def format_interval(case, name):
        return f"{1e3 / median(case['runs'][name], 'per_s') / case['round_trip_ms']:.1f}"

    systems = list_systems(cases)
    rows = [[long["title"], *(format_interval(long, name) for name in systems)] for _, long in pair_by_title(cases)]
    return [
        "Transactions per second. In parentheses: Quorlite's throughput divided by PostgreSQL's.",
        format_by_system(cases, format_rate, "Round trip"),
        "Round trips from one commit to the next in the whole cluster, with the longer delay:",
        format_table(["Workload", *(LABELS[name] for name in systems)], rows),
    ]


def format_builds(cases):
    rows = [
        [
            case["title"],
            case["clients"],
            *(f"{median(case['runs'][name], 'per_s'):,.0f}" for name in ("quorlite", "optimized")),
            f"{median_ratio(case['runs']['optimized'], case['runs']['quorlite']):.2f}",
        ]
        for case in cases
    ]
    return format_table(["Workload", "Clients", "`cargo build --release`", "`scripts/release`", "Ratio"], rows)


def median_cpu_ratio(runs, name):
    """Returns Quorlite's CPU time divided by the CPU time of the system `name`."""
    pairs = zip(runs["quorlite"], runs[name])
    return statistics.median(sum(ours.values()) / sum(theirs.values()) for ours, theirs in pairs)


def describe_workload(case):
    label, unit = INTERFACE_WORKLOADS[case["workload"]]
    return label, f"{case['size']:,} {unit}"


def format_cpu_times(section):
    def format_cell(runs, name):
        times = f"{median(runs[name], 'client_ms'):,.0f} + {median(runs[name], 'servers_ms'):,.0f}"
        return times if name == "quorlite" else f"{times} ({median_cpu_ratio(runs, name):.2f})"

    cases = section["cases"]
    systems = [name for name in (*LABELS, "sqlite3") if any(name in case["runs"] for case in cases)]
    rows = [
        [
            INTERFACE_LABELS[case["interface"]],
            *describe_workload(case),
            *(format_cell(case["runs"], name) if name in case["runs"] else "–" for name in systems),
        ]
        for case in cases
    ]
    caption = (
        f"Medians of {section['rounds']} runs, in milliseconds of CPU time for the client + the server. "
        "In parentheses: Quorlite's total divided by that system's."
    )
    header = ["Interface", "Workload", "Size", *(LABELS.get(name, name) for name in systems)]
    return f"{textwrap.fill(caption, 120)}\n\n{format_table(header, rows)}"


def format_cpu_ratios(section):
    """Returns the performance page's tables for the drivers and the shell."""
    drivers, shell = {}, []
    for case in section["cases"]:
        if case["interface"] == "shell":
            ratios = (f"{median_cpu_ratio(case['runs'], name):.1f}" for name in ("postgresql", "sqlite3"))
            shell.append([*describe_workload(case), *ratios])
        else:
            ratio = f"{median_cpu_ratio(case['runs'], 'postgresql'):.1f}"
            drivers.setdefault(describe_workload(case), {})[INTERFACE_LABELS[case["interface"]]] = ratio
    languages = list(next(iter(drivers.values())))
    environment = section["environment"]
    caption = (
        f"The ratios are medians of {section['rounds']} runs on {environment['CPU cores']} cores ({environment['CPU']}), "
        f"for Quorlite {environment['Quorlite']} and PostgreSQL {environment['PostgreSQL']}, with "
        f"{', '.join(section['peers'][:-1])}, and {section['peers'][-1]}."
    )
    driver_rows = [[*workload, *ratios.values()] for workload, ratios in drivers.items()]
    return "\n\n".join(
        [
            format_table(["Workload", "Size", *languages], driver_rows),
            format_table(["Shell command", "Size", "Compared with psql", "Compared with sqlite3"], shell),
            textwrap.fill(caption, 120),
        ]
    )


def format_section(name, section):
    """Returns a section's tables as Markdown."""
    if name == "drivers":
        return format_cpu_times(section)
    caption = f"Medians of {section['rounds']} runs of {section['seconds']:g} s"
    if delay_ms := section.get("delay_ms"):
        caption += f", with a delay of {delay_ms:g} ms in each direction ({2 * delay_ms:g} ms per round trip)"
    application_formats = {"pages": format_pages, "orm": format_orm_transactions, "pgbench": format_orm_transactions}
    if format_tables := application_formats.get(name):
        return "\n\n".join([f"{caption}, with {section['packages']}.", *format_tables(section["cases"])])
    if name == "raw":
        rows = [[label, f"{median(section['runs'], field):,.0f}"] for field, label in RAW_LABELS.items()]
        return f"{caption}:\n\n{format_table(['Operation', 'Per second'], rows)}"
    if name == "optimized":
        return f"{caption}, in operations per second:\n\n{format_builds(section['cases'])}"
    caption = textwrap.fill(f"{caption}. In parentheses: Quorlite's throughput divided by that system's.", 120)
    cases = section["cases"]
    if name == "latency":
        return f"{caption}\n\n{format_tail_latency(cases[0])}"
    return "\n\n".join(
        [
            caption,
            "Throughput per second:",
            format_by_system(cases, format_rate),
            "Latency in milliseconds (p50 / p99):",
            format_by_system(cases, format_latency),
        ]
    )


def format_plot(title, shown_titles, cases):
    """Returns an SVG bar chart of throughput, with a group of bars for each number of clients."""
    series = {}
    for system in list_systems(cases):
        for case in cases:
            if case["title"] in shown_titles and system in case["runs"]:
                is_variant = len(shown_titles) > 1 and system != "postgresql"
                label = case["title"].strip("`") if is_variant else LABELS[system]
                series.setdefault(label, {})[case["clients"]] = median(case["runs"][system], "per_s")
    groups = sorted({clients for rates in series.values() for clients in rates})
    highest = max(rate for rates in series.values() for rate in rates.values())
    unit = 10 ** math.floor(math.log10(highest / 5))
    step = next(unit * factor for factor in (1, 2, 5, 10) if unit * factor * 5 >= highest)
    ticks = math.ceil(highest / step)
    left, right, top, bottom = 64, 490, 34, 254

    def height_of(rate):
        return (bottom - top) * rate / (ticks * step)

    group_width = (right - left) / len(groups)
    bar_width = group_width / (len(series) + 1)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 660 300" role="img"><title>{title}</title>',
        "<style>text { font: 12px system-ui, sans-serif; fill: #333 }",
        "@media (prefers-color-scheme: dark) { text { fill: #ddd } }</style>",
        f'<text x="{left}" y="16" style="font-weight: 600">{title}</text>',
        f'<text x="{(left + right) / 2}" y="292" text-anchor="middle">Clients</text>',
    ]
    for tick in range(ticks + 1):
        y = bottom - height_of(tick * step)
        parts.append(
            f'<path stroke="#8884" d="M{left} {y:.1f}H{right}"/>'
            f'<text x="{left - 6}" y="{y + 4:.1f}" text-anchor="end">{tick * step:,g}</text>'
        )
    for group, clients in enumerate(groups):
        parts.append(
            f'<text x="{left + (group + 0.5) * group_width:.1f}" y="271" text-anchor="middle">{clients}</text>'
        )
    for number, ((label, rates), color) in enumerate(zip(series.items(), COLORS)):
        for clients, rate in rates.items():
            x = left + groups.index(clients) * group_width + (number + 0.5) * bar_width
            parts.append(
                f'<rect fill="{color}" x="{x:.1f}" y="{bottom - height_of(rate):.1f}" width="{bar_width - 2:.1f}" '
                f'height="{height_of(rate):.1f}"/>'
            )
        y = top + 20 * number
        parts.append(
            f'<rect fill="{color}" x="{right + 12}" y="{y}" width="12" height="12"/>'
            f'<text x="{right + 30}" y="{y + 10}">{label}</text>'
        )
    return "\n".join([*parts, "</svg>\n"])


def select_cases(results, workload, client_counts):
    """Returns the cases of `workload` with these numbers of clients, under the titles that the documentation uses."""
    section = results["sections"][workload.section]
    title = workload.label
    if delay_ms := section.get("delay_ms"):
        title += f", {2 * delay_ms:g} ms round trip"
    selected = []
    for clients in client_counts:
        cases = [case for case in section["cases"] if (case["title"], case["clients"]) == (workload.title, clients)]
        check(cases, f"the section {workload.section} has no results for {workload.title} with {clients} clients")
        selected += [{**case, "title": title} for case in cases]
    return selected


def select_page_cases(results, workloads):
    return [case for workload in workloads for case in select_cases(results, workload, workload.page_clients)]


def format_plain_rate(runs, name):
    rate = median(runs[name], "per_s")
    return f"{rate:,.{1 if rate < 10 else 0}f}"


def format_rate_and_tail(runs, name):
    return f"{format_plain_rate(runs, name)} ({format_ms(median(runs[name], 'p99_ms'))})"


def format_pgbench(results):
    caption = (
        "The next table shows pgbench's TPC-B transaction, sent as raw SQL. One of its statements inserts a row into the "
        "history table, which has no key in pgbench. "
        "PostgreSQL's default isolation level is `READ COMMITTED`, and Quorlite is always serializable."
    )
    table = format_by_system(select_page_cases(results, PGBENCH_WORKLOADS), format_plain_rate, "Round trip")
    return f"{textwrap.fill(caption, 120)}\n\n{table}"


def format_summary(results):
    """Returns the README's comparison with PostgreSQL."""

    def compare(workload, clients, faster_system):
        cases = select_cases(results, workload, (clients,))
        runs = min(cases, key=lambda case: case.get("round_trip_ms", 0))["runs"]
        winner = max(("quorlite", "postgresql"), key=lambda name: median(runs[name], "per_s"))
        check(winner == faster_system, f"{winner} is now faster for {workload.label}; reword format_summary")
        return f"{format_plain_rate(runs, 'quorlite')} vs. {format_plain_rate(runs, 'postgresql')}"

    text = (
        f"On {results['environment']['CPU cores']} shared CPU cores, three nodes commit more writes from 64 clients "
        f"than PostgreSQL with a synchronous standby does ({compare(DURABLE_WRITES, 64, 'quorlite')} per second). "
        f"Quorlite is slower for a single client ({compare(DURABLE_WRITES, 1, 'postgresql')} writes per second), and "
        f"for interactive transactions ({compare(DJANGO_TRANSACTIONS, 8, 'postgresql')} Django transactions per "
        "second from 8 clients)."
    )
    return textwrap.fill(text, 120)


def format_rqlite_ratios():
    client_counts = sorted({clients for ratios in RQLITE_RATIOS.values() for clients in ratios})
    header = ["Workload", *("1 client" if clients == 1 else f"{clients} clients" for clients in client_counts)]
    rows = [
        [title, *(ratios.get(clients, "–") for clients in client_counts)] for title, ratios in RQLITE_RATIOS.items()
    ]
    caption = f"The throughput of Quorlite {RQLITE_RATIOS_VERSION} divided by that of rqlite v10, with 200 tables:"
    notes = [textwrap.fill(note, 120) for note in (RQLITE_RATIOS_NOTE, RQLITE_LARGE_STATEMENTS_NOTE)]
    return "\n\n".join([caption, format_table(header, rows), *notes])


def format_environment(environment, section):
    text = (
        f"The results are medians of {section['rounds']} runs of {section['seconds']:g} s, for Quorlite "
        f"{environment['Quorlite']} and PostgreSQL {environment['PostgreSQL']}. The clients and all servers shared "
        f"{environment['CPU cores']} cores ({environment['CPU']}) and one disk ({environment['File system']})."
    )
    return textwrap.fill(text, 120)


def render_documents(results):
    """Returns the text of the performance page, its plots and the README for `results`, by path."""
    applications = select_page_cases(results, APPLICATION_WORKLOADS)
    blocks = {
        "environment": format_environment(results["environment"], results["sections"]["writes"]),
        "applications": format_by_system(applications, format_plain_rate, "Round trip"),
        "pgbench": format_pgbench(results),
        "throughput": format_by_system(select_page_cases(results, SERVER_WORKLOADS), format_rate_and_tail),
        "drivers": format_cpu_ratios(results["sections"]["drivers"]),
        "rqlite": format_rqlite_ratios(),
        "summary": format_summary(results),
    }

    def replace(match):
        check(match[2] in blocks, f"the marker <!-- benchmark: {match[2]} --> is unknown or repeated")
        return f"{match[1]}\n{blocks.pop(match[2])}\n\n{match[3]}"

    documents = {path: GENERATED_BLOCK.sub(replace, path.read_text()) for path in (PAGE, README)}
    check(not blocks, f"could not find <!-- benchmark: NAME --> in {PAGE.name} or {README.name} for {sorted(blocks)}")
    for name, (title, shown_titles) in PLOTTED.items():
        documents[PLOTS / f"{name}.svg"] = format_plot(title, shown_titles, results["sections"][name]["cases"])
    return documents


def publish(results):
    """Replaces results.json, and regenerates the documents from `results` alone. Incomplete results change no file."""
    for path, text in {**render_documents(results), RESULTS: json.dumps(results) + "\n"}.items():
        path.write_text(text)
