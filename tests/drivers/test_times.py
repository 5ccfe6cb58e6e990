"""Go, Java and Django find each other's times, and SQLite's CURRENT_TIMESTAMP, with `=`, and read the same instants.

Each client is a program with the arguments `URL store|find INSTANT...`, and runs in the zone Europe/Berlin. `find` prints
the writer and the time of each matching row.
"""

import datetime
import pathlib

import pytest

from harness.cluster import output
from harness.java import build_program
from harness.tools import install_debian_packages, install_python_group

pytestmark = [pytest.mark.quick, pytest.mark.java]

PROGRAMS = pathlib.Path(__file__).parent / "times"
INSTANTS = [
    "1969-12-31T23:59:59.5Z",
    "2024-02-29T23:00:00.000001Z",
    "2024-07-01T11:14:15.123Z",
    # The clocks in Berlin show 02:30 at both of these instants.
    "2024-10-27T00:30:00Z",
    "2024-10-27T01:30:00Z",
]


def test_clients_find_each_others_times(node, tmp_path, monkeypatch):
    install_debian_packages({"go": "golang-go", "/usr/share/zoneinfo/Europe/Berlin": "tzdata"})
    output("go", "build", "-o", tmp_path / "exchange", "exchange.go", cwd=PROGRAMS)
    clients = {
        "django": [install_python_group("benchmark") / "python", PROGRAMS / "exchange.py"],
        "go": [tmp_path / "exchange"],
        "java": build_program("ExchangeTimes"),
    }
    monkeypatch.setenv("TZ", "Europe/Berlin")
    node.execute("CREATE TABLE event (id INTEGER PRIMARY KEY, client TEXT, at DATETIME)")
    node.execute("INSERT INTO event (client, at) VALUES ('sqlite', CURRENT_TIMESTAMP)")
    [[now]] = node.query("SELECT strftime('%FT%TZ', at) FROM event")
    url = f"http://127.0.0.1:{node.http_port}"
    instants = [*INSTANTS, now]
    for command in clients.values():
        output(*command, url, "store", *instants)

    parse = datetime.datetime.fromisoformat
    expected = [(writer, parse(instant)) for instant in instants for writer in clients]
    expected.append(("sqlite", parse(now)))
    for reader, command in clients.items():
        lines = output(*command, url, "find", *instants).splitlines()
        assert [(writer, parse(at)) for writer, at in map(str.split, lines)] == expected, reader
