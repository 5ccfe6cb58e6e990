"""Runs SQLAlchemy's dialect compliance suite through sqlalchemy-libsql, on a local file and on a node.

Every test that passes on the local file must pass on the node, unless it is listed in KNOWN_FAILURES.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from cluster_link import single_node  # noqa: E402

# Maps a regular expression for test names to the reason why these tests fail.
KNOWN_FAILURES = {
    r"^ComponentReflectionTest\.test_\w*temp_table": "the driver rejects CREATE TEMP for every remote server with "
    "'unsupported statement', and in Quorlite a TEMP table would not outlast its transaction",
}


def run_suite(directory, url):
    """Returns the failure message of each test that was not skipped, or None for a test that passed."""
    report = directory / "report.xml"
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "--tb=line",
        "--dburi",
        url,
        "--junit-xml",
        report,
        "test_suite.py",
    ]
    done = subprocess.run(
        command, cwd=directory, env={**os.environ, "PYTHONPATH": str(directory)}, capture_output=True, text=True
    )
    assert done.returncode in (0, 1), (done.stdout + done.stderr)[-3000:]
    outcomes = {}
    for case in ElementTree.parse(report).iter("testcase"):
        # The plugin appends the driver and the SQLite version to each class name.
        name = re.sub(r"_sqlite\+.*", "", case.get("classname").removeprefix("test_suite.")) + "." + case.get("name")
        failures = [child.get("message") for child in case if child.tag in ("failure", "error")]
        if case.find("skipped") is None:
            outcomes[name] = outcomes.get(name) or (failures[0] if failures else None)
    return outcomes


with tempfile.TemporaryDirectory() as temporary:
    # The suite writes files to its directory.
    directory = pathlib.Path(shutil.copytree(HERE, pathlib.Path(temporary) / "suite"))
    local = run_suite(directory, "sqlite+libsql:///local.db")
    remote = run_suite(directory, f"sqlite+libsql://{single_node()}")

expected = [name for name, failure in local.items() if failure is None]
failures = {name: remote.get(name, "the test did not run") for name in expected if remote.get(name, "") is not None}
unexpected = [
    f"{name}: {failure:.300}"
    for name, failure in failures.items()
    if not any(re.search(known, name) for known in KNOWN_FAILURES)
]
obsolete = [known for known in KNOWN_FAILURES if not any(re.search(known, name) for name in failures)]
print(f"{len(expected)} tests pass on a local file; {len(failures)} of them fail on Quorlite")
assert len(expected) > 300, "too few tests ran"
assert not unexpected, "\n".join(unexpected)
assert not obsolete, f"these known failures no longer occur: {obsolete}"
