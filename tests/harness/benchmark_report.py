"""Formats the results of the benchmark as Markdown tables and SVG plots, and updates the documentation.

A section's results are a dictionary with its settings, its `environment` and a list of `cases`. Each case has a `title`, a number of
`clients`, and `runs`, which maps a system's name to the load generator's report from each round.
"""

import json
import math
import re
import statistics
import textwrap

from harness.cluster import ROOT, check

PAGE = ROOT / "docs" / "concepts" / "performance.md"
README = ROOT / "README.md"
PLOTS = ROOT / "docs" / "perf"
RESULTS = PLOTS / "results.json"

LABELS = {
    "quorlite": "Quorlite",
    "baseline": "Baseline build",
    "postgresql": "PostgreSQL",
    "rqlite": "rqlite",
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
    "delay": ("Durable writes per second with network delay", ["3 nodes"]),
    "transactions": ("Transfers per second", ["`BEGIN IMMEDIATE`", "`BEGIN CONCURRENT`"]),
}
NOT_MEASURED = "No results have been recorded for this build."
GENERATED_BLOCK = re.compile(r"(<!-- benchmark: (\w+) -->\n).*?(<!-- end of benchmark -->)", re.DOTALL)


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


def format_section(name, section):
    """Returns a section's tables as Markdown."""
    caption = f"Medians of {section['rounds']} runs of {section['seconds']:g} s"
    if delay_ms := section.get("delay_ms"):
        caption += f", with a delay of {delay_ms:g} ms in each direction ({2 * delay_ms:g} ms per round trip)"
    if format_tables := {"pages": format_pages, "orm": format_orm_transactions}.get(name):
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


def format_summary(results):
    """Returns the README's table, or None if none of its cases has been measured."""
    highlights = [
        ("pages", "A follower in the URL", 1, "Django pages of ten queries"),
        ("orm", "`BEGIN IMMEDIATE`", 8, "Django transactions"),
        ("orm", "`BEGIN CONCURRENT`", 8, "Django transactions with `BEGIN CONCURRENT`"),
        ("writes", "3 nodes", 1, "Durable writes"),
        ("writes", "3 nodes", 64, "Durable writes"),
        ("delay", "3 nodes", 64, "Durable writes, with network delay"),
        ("reads", "3 nodes, `linearizable`", 64, "Linearizable point reads"),
        ("transactions", "`BEGIN IMMEDIATE`", 8, "Transactions with `BEGIN IMMEDIATE`"),
        ("transactions", "`BEGIN CONCURRENT`", 64, "Transactions with `BEGIN CONCURRENT`"),
    ]
    cases = [
        {**case, "title": f"{label}, {case['round_trip_ms']:g} ms round trip" if "round_trip_ms" in case else label}
        for name, title, clients, label in highlights
        for case in results["sections"].get(name, {}).get("cases", [])
        if (case["title"], case["clients"]) == (title, clients) and case.get("round_trip_ms", 0) < 1
    ]
    if not cases:
        return None
    cores = " or ".join(sorted({str(section["environment"]["CPU cores"]) for section in results["sections"].values()}))
    caption = (
        f"Operations per second, with three nodes and the clients sharing {cores} CPU cores. PostgreSQL runs as a primary "
        "with one synchronous standby. Compare numbers only within a row."
    )
    table = format_by_system(cases, lambda runs, name: f"{median(runs[name], 'per_s'):,.0f}")
    return f"{textwrap.fill(caption, 120)}\n\n{table}"


def format_environments(sections):
    """Returns a table with a column for each machine and build, and the sections that were measured with it."""
    columns = {}
    for name, section in sections.items():
        columns.setdefault(tuple(section["environment"].items()), []).append(f"`{name}`")
    fields = dict.fromkeys(field for environment in columns for field, _ in environment)
    rows = [[field, *(dict(environment).get(field, "–") for environment in columns)] for field in fields]
    return format_table(["Sections", *(", ".join(names) for names in columns.values())], rows)


def publish(name, section):
    """Records a section in results.json, and regenerates the page, its plots and the README's table from that file.

    The other sections keep their results. A baseline build is not published.
    """
    results = json.loads(RESULTS.read_text()) if RESULTS.exists() else {"sections": {}}
    if "cases" in section:
        cases = [
            {**case, "runs": {system: runs for system, runs in case["runs"].items() if system != "baseline"}}
            for case in section["cases"]
        ]
        section = {**section, "cases": cases}
    results["sections"][name] = section
    PLOTS.mkdir(exist_ok=True)
    RESULTS.write_text(json.dumps(results) + "\n")
    write_documents(results)


def write_documents(results):
    blocks = {name: format_section(name, section) for name, section in results["sections"].items()}
    blocks["environment"] = format_environments(results["sections"])
    blocks["summary"] = format_summary(results)
    for name, (title, shown_titles) in PLOTTED.items():
        plot = PLOTS / f"{name}.svg"
        plot.unlink(missing_ok=True)
        if name in blocks:
            plot.write_text(format_plot(title, shown_titles, results["sections"][name]["cases"]))
            blocks[name] = f"![{title}](../perf/{plot.name})\n\n{blocks[name]}"
    replaced = set()

    def replace(match):
        replaced.add(match[2])
        return f"{match[1]}\n{blocks.get(match[2]) or NOT_MEASURED}\n\n{match[3]}"

    for document in (PAGE, README):
        document.write_text(GENERATED_BLOCK.sub(replace, document.read_text()))
    missing = sorted(set(blocks) - replaced)
    check(
        not missing, f"could not find the marker <!-- benchmark: NAME --> in {PAGE.name} or {README.name} for {missing}"
    )
