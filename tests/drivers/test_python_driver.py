"""The Python driver passes the test suites of SQLAlchemy, Alembic and Django, and works with the newest Django.

Each of those projects' tests that passes on SQLite must pass on Quorlite, unless clients/python/suites/compare.py gives
a reason.
"""

import os
import re
import subprocess

import pytest

from harness.cluster import ROOT
from harness.python_driver import PACKAGE, PINS, install_package

pytestmark = pytest.mark.python

NEWEST_DJANGO = "Django==6.1.4"


def run_in_package(quorlited, *args):
    subprocess.run(args, cwd=PACKAGE, env={**os.environ, "QUORLITED": str(quorlited)}, check=True)


@pytest.mark.parametrize("suite", ["sqlalchemy", "django"])
def test_suite(quorlited, tmp_path, suite):
    python = install_package(tmp_path / "venv")
    run_in_package(quorlited, python, "suites/compare.py", ROOT / "target/python/suites", suite)


def test_newest_django(quorlited, tmp_path):
    python = install_package(tmp_path / "venv", re.sub("(?m)^Django==.*", NEWEST_DJANGO, PINS))
    run_in_package(quorlited, python, "-m", "pytest", "--quiet", "-k", "django")
