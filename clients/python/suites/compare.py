"""Runs the test suites of SQLAlchemy, Alembic and Django on SQLite and on Quorlite, and compares the outcomes.

usage: compare.py DIRECTORY SUITE...

Every test that passes on SQLite must pass on Quorlite, unless KNOWN_FAILURES gives a reason. A test that SQLite skips
must not fail. The output of each run is written to DIRECTORY. The group `python` of the system tests
calls this program.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
from xml.etree import ElementTree

import django

from quorlite.testing import EphemeralNode

HERE = pathlib.Path(__file__).resolve().parent

DJANGO_APPLICATIONS = (
    "basic queries lookup transactions aggregation expressions model_fields db_functions schema migrations"
)

PASSING_SHARE_MIN = {"sqlalchemy": 0.97, "django": 0.99}

# For each suite, maps a regular expression for test names to the reason why these tests fail.
KNOWN_FAILURES = {
    "sqlalchemy": {
        r"ComponentReflectionTest\.test_\w*temp_table": "a TEMP table does not outlast its transaction",
        r"UnicodeSchemaTest": "the test's foreign key has no unique parent key, and Quorlite enforces foreign keys",
    },
    "django": {
        r"db_functions\.text\.test_(md5|sha\d+|reverse)\.": "the server has no MD5, SHA or REVERSE function",
        r"test_regex_backreferencing": "the server's regular expressions have no backreferences",
        r"test_extract_year_(exact|greaterthan|lessthan)_lookup": "the test searches the SQL for the word 'extract'",
    },
}


def run_logged(command, directory, log, env=None):
    with log.open("w") as output:
        subprocess.run(command, cwd=directory, env={**os.environ, **(env or {})}, stdout=output, stderr=output)


def run_sqlalchemy_suite(directory, name, url):
    """Returns the failure message of each test, or None for a test that passed."""
    # The suites write files to their directory.
    suite = shutil.copytree(HERE / "sqlalchemy_suite", directory / name, dirs_exist_ok=True)
    report = directory / f"{name}.xml"
    report.unlink(missing_ok=True)
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "--dburi", url, "--junit-xml", report]
    run_logged(command, suite, directory / f"{name}.log")
    outcomes = {}
    for case in ElementTree.parse(report).iter("testcase"):
        # The plugin appends the driver and the SQLite version to each class name.
        test = re.sub(r"_sqlite\+.*", "", case.get("classname")) + "." + case.get("name")
        messages = [
            f"{each.tag}: {each.get('message')}" for each in case if each.tag in ("failure", "error", "skipped")
        ]
        outcomes[test] = outcomes.get(test) or next(iter(messages), None)
    return outcomes


def run_sqlalchemy(directory):
    """Yields a name, the outcomes on SQLite and the outcomes on Quorlite, for each dialect."""
    reference = run_sqlalchemy_suite(directory, "sqlalchemy-sqlite", "sqlite:///reference.db")
    for name, scheme in (("sqlalchemy-blocking", "quorlite"), ("sqlalchemy-asyncio", "quorlite+aio")):
        with EphemeralNode() as node:
            yield name, reference, run_sqlalchemy_suite(directory, name, node.url.replace("http", scheme, 1))


def run_django_suite(directory, name, engine):
    """Like `run_sqlalchemy_suite`."""
    # Only the source distribution contains the tests.
    source = directory / f"django-{django.__version__}"
    if not source.exists():
        download = ["download", "--quiet", "--no-deps", "--no-binary", "django", f"django=={django.__version__}"]
        subprocess.run([sys.executable, "-m", "pip", *download], cwd=directory, check=True)
        with tarfile.open(f"{source}.tar.gz") as archive:
            archive.extractall(directory)
    report = directory / f"{name}.json"
    report.unlink(missing_ok=True)
    command = [sys.executable, "runtests.py", "--settings=suite_settings", "--parallel=1", *DJANGO_APPLICATIONS.split()]
    env = {"PYTHONPATH": str(HERE / "django_suite"), "SUITE_ENGINE": engine, "SUITE_REPORT": str(report)}
    run_logged(command, source / "tests", directory / f"{name}.log", env)
    return json.loads(report.read_text())


def run_django(directory):
    """Like `run_sqlalchemy`."""
    reference = run_django_suite(directory, "django-sqlite", "django.db.backends.sqlite3")
    yield "django", reference, run_django_suite(directory, "django-quorlite", "quorlite.django")


def compare(suite, name, reference, outcomes):
    """Prints the differences, and returns whether they are acceptable."""
    known = KNOWN_FAILURES[suite]
    expected = [test for test, failure in reference.items() if failure is None]
    failures = {test: failure for test in expected if (failure := outcomes.get(test, "the test did not run"))}
    problems = [
        f"{test}: {failure:.300}" for test, failure in failures.items() if not any(re.search(p, test) for p in known)
    ]
    problems += (
        f"{test}: {failure:.300}"
        for test, failure in outcomes.items()
        if failure and not failure.startswith("skipped") and (reference.get(test) or "").startswith("skipped")
    )
    for pattern, reason in known.items():
        count = sum(bool(re.search(pattern, test)) for test in failures)
        print(f"{count:5} known failures: {reason}")
        if not count:
            problems.append(f"this known failure no longer occurs: {pattern}")
    passed = len(expected) - len(failures)
    if len(expected) < 500 or passed < PASSING_SHARE_MIN[suite] * len(expected):
        problems.append("too few tests passed")
    print(*problems, sep="\n", end="\n" if problems else "")
    print(
        f"{'FAIL' if problems else 'PASS'} {name}: {passed} of the {len(expected)} tests that pass on SQLite",
        flush=True,
    )
    return not problems


def main():
    directory = pathlib.Path(sys.argv[1]).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    runners = {"sqlalchemy": run_sqlalchemy, "django": run_django}
    results = [compare(suite, *run) for suite in sys.argv[2:] for run in runners[suite](directory)]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
