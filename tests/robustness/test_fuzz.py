"""Runs the targets in tests/tools/fuzz-targets under libFuzzer, guided by coverage of Quorlite's own code.

Each target starts from its seeds, the corpus in fuzz/corpus, and the inputs that earlier runs left in target/fuzz.
For each target, prints the number of runs, covered edges, corpus size and the files of any findings. With
UPDATE=1, also minimizes each corpus without losing coverage and saves it to fuzz/corpus.

Requires a C++ compiler and any Rust toolchain.
"""

import base64
import os
import re
import shutil
import subprocess
import time

import pytest

from harness.cluster import ROOT
from harness.tools import install_debian_packages

pytestmark = pytest.mark.fuzz


WORK = ROOT / "target" / "fuzz"
CORPUS = ROOT / "fuzz" / "corpus"
ENGINE = ROOT / "fuzz" / "target" / "release" / "quorlite-fuzz"
TARGETS = ["body", "query", "parameters", "frames", "flags", "tls", "users"]

# Longer inputs are much slower and find nothing that short inputs do not.
INPUT_BYTES_MAX = 2048
KEPT_BYTES_MAX = 512

# An input that exceeds either limit is a finding. The timeout is wall-clock time, and a process on a busy machine can
# stall for seconds.
INPUT_SECONDS_MAX = 60
MEMORY_MB_MAX = 1024


@pytest.fixture(scope="module", autouse=True)
def _build_engine():
    install_debian_packages({"c++": "g++"})
    subprocess.run(["cargo", "build", "--release", "--locked"], cwd=ROOT / "fuzz", check=True)
    subprocess.run([ENGINE], env={**os.environ, "SEEDS": str(WORK)}, stderr=subprocess.DEVNULL, check=True)


def engine(name, args, output=None):
    """Starts libFuzzer on a target."""
    environment = {**os.environ, "TARGET": name}
    common = [
        f"-timeout={INPUT_SECONDS_MAX}",
        f"-rss_limit_mb={MEMORY_MB_MAX}",
        f"-artifact_prefix={WORK / name}/found-",
    ]
    return subprocess.Popen([ENGINE, *common, *args], env=environment, stdout=subprocess.DEVNULL, stderr=output)


def fuzz(name, seconds):
    """Fuzzes one target, prints a summary line, and returns the files of its findings."""
    directory = WORK / name
    inputs = directory / "inputs"
    inputs.mkdir(parents=True, exist_ok=True)
    unpack(name, directory / "kept")
    # Earlier findings run first, so they are reported again until they are fixed.
    for path in directory.glob("found-*"):
        path.rename(inputs / path.name)
    log = directory / "log"
    args = [f"-max_total_time={seconds}", f"-max_len={INPUT_BYTES_MAX}", f"-dict={directory / 'words'}"]
    began = time.monotonic()
    with open(log, "wb") as output:
        process = engine(name, [*args, "-print_final_stats=1", inputs, directory / "kept", directory / "seeds"], output)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    wall = time.monotonic() - began
    text = log.read_text(errors="replace")
    runs = last(r"stat::number_of_executed_units:\s*(\d+)", text)
    edges, corpus = last(r" cov: (\d+)", text), last(r" corp: (\d+)", text)
    findings = sorted(directory.glob("found-*"))
    if process.returncode and not findings:
        findings = [log]
    cpu = usage.ru_utime + usage.ru_stime
    print(
        f"{name:<11} {runs:>12,} runs  {edges:>6,} edges  {corpus:>6,} inputs  {cpu:>7,.0f} CPU s of {wall:,.0f} s  "
        f"{len(findings)} findings {' '.join(str(path.relative_to(ROOT)) for path in findings)}"
    )
    return findings


def last(pattern, text):
    found = re.findall(pattern, text)
    return int(found[-1]) if found else 0


def unpack(name, directory):
    """Extracts the saved corpus of a target into `directory`, one file per input."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    path = CORPUS / name
    for number, line in enumerate(path.read_text().splitlines() if path.exists() else []):
        (directory / str(number)).write_bytes(base64.b64decode(line))


def keep(name):
    """Minimizes the corpus of a target without losing coverage, and saves it to fuzz/corpus."""
    directory = WORK / name
    merged = directory / "merged"
    shutil.rmtree(merged, ignore_errors=True)
    merged.mkdir()
    sources = [directory / "kept", directory / "inputs", directory / "seeds"]
    process = engine(name, ["-merge=1", f"-max_len={KEPT_BYTES_MAX}", merged, *sources], subprocess.DEVNULL)
    assert process.wait() == 0, "the merge failed"
    inputs = sorted((path.read_bytes() for path in merged.iterdir()), key=lambda input: (len(input), input))
    CORPUS.mkdir(exist_ok=True)
    (CORPUS / name).write_text("".join(base64.b64encode(input).decode() + "\n" for input in inputs))
    print(f"{name:<11} {len(inputs):,} inputs kept, {sum(map(len, inputs)):,} bytes")


@pytest.mark.parametrize("name", TARGETS)
def test_target(name, scale):
    findings = fuzz(name, seconds=scale(60, short=2))
    if os.environ.get("UPDATE") == "1":
        keep(name)
    assert not findings
