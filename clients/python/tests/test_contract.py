"""Runs the scenarios of the retry contract, which all of our drivers and the proxy share."""

import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

from support import ROOT, run_python


def test_contract():
    binary = shutil.which(os.environ.get("QUORLITED", "quorlited"))
    paths = [str(ROOT / "tests"), *os.environ.get("PYTHONPATH", "").split(os.pathsep)]
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))}

    def run(transport):
        driver = [sys.executable, ROOT / "clients/python/tests/contract_client.py", transport]
        return run_python("tests/contract/run", "--bin", binary, "--", *driver, cwd=ROOT, env=env)

    # The scenarios mostly wait for timeouts.
    with ThreadPoolExecutor() as threads:
        print(*threads.map(run, ["blocking", "asyncio"]))
