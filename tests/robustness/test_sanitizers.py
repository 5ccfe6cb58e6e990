"""Runs the tests of `sqlite`, `apply` and `store`, and SQLite's C code, under AddressSanitizer or ThreadSanitizer.

First confirms that the sanitizer detects a planted bug (crates/sqlite/src/ffi/planted_bugs.rs). Then fails on any
report, including a memory leak, and on any failed test. Tests in virtual time are skipped, because their nodes run on a
single thread. The suppressions of ThreadSanitizer are in sanitizers.supp, each with its reason.

Requires Linux, a C compiler with -fsanitize, and llvm-symbolizer. The sanitizers are unstable features of Rust, which
RUSTC_BOOTSTRAP enables in the project's own toolchain. ThreadSanitizer does not recognize the locks of an
uninstrumented standard library, so the library is rebuilt. Its source is installed with rustup.
"""

import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.cluster import ROOT, output
from harness.tools import install_debian_packages

pytestmark = pytest.mark.sanitizers


PACKAGES = ("sqlite", "apply", "store")
SUPPRESSIONS = pathlib.Path(__file__).resolve().with_name("sanitizers.supp")
PLANTED_MODULE = "ffi::planted_bugs::"
# Prefixes of the names of tests that do not run.
SKIPPED_TESTS = (
    PLANTED_MODULE,
    # These tests of `apply` run on a single thread, and would take minutes.
    "applier::tests::differential::",
    # This test builds its own runtimes in virtual time.
    "problems::each_problem_appears_in_time_and_disappears_after_the_repair",
    # This test measures speed: a batch ends after 5 ms, in which an instrumented node executes only a few writes.
    "single_node::concurrent_writes_are_batched_into_few_appends",
)
# The exit code of a process in which a sanitizer has reported an error.
REPORT_EXIT_CODE = 66
# The tests run up to ten times slower, so each property test gets fewer random inputs.
PROPTEST_CASES = 8
# Instrumented stack frames are larger, so tests get the stack size of the server's threads instead of Rust's 2 MiB.
STACK_BYTES = 16 << 20

C_FLAGS = [
    "-O1",
    "-g1",
    "-fno-omit-frame-pointer",
    # SQLite would otherwise take small objects and cached pages from larger blocks, which hides their bounds and their
    # lifetimes from the sanitizer.
    "-DSQLITE_DEFAULT_LOOKASIDE=0,0",
    "-DSQLITE_DEFAULT_PCACHE_INITSZ=0",
]


@dataclasses.dataclass
class Sanitizer:
    # The environment variable for the runtime's options, and its value.
    variable: str
    options: str
    # The test that contains a planted bug, and a regular expression for its report.
    planted_test: str
    planted_report: str
    rebuilds_std: bool
    c_flags: tuple = ()
    # Prefixes of the names of tests that do not run under this sanitizer.
    skipped_tests: tuple = ()


SANITIZERS = {
    "address": Sanitizer(
        "ASAN_OPTIONS",
        "detect_leaks=1",
        "use_after_free",
        r"SUMMARY: AddressSanitizer: heap-use-after-free .* in hexFunc",
        rebuilds_std=False,
        # SQLite's assertions also check our patches, our VFS and our use of its API. ThreadSanitizer runs without them,
        # because the debug code has its own data races, e.g. on sqlite3CoverageCounter in every statement.
        c_flags=("-DSQLITE_DEBUG",),
        # These tests fill most of a stack, and AddressSanitizer enlarges every stack frame.
        skipped_tests=("limits::complexity::tests::substitution::",),
    ),
    # Most tests of `store` end without shutting down their nodes, so the nodes' finished threads are never joined.
    "thread": Sanitizer(
        "TSAN_OPTIONS",
        f"report_thread_leaks=0 suppressions='{SUPPRESSIONS}'",
        "data_race",
        r"SUMMARY: ThreadSanitizer: data race .* in sqlite3_set_last_insert_rowid",
        rebuilds_std=True,
        skipped_tests=(
            # These tests fail each allocation in turn on a single thread, and would take ten minutes.
            "limits::accounting::tests::",
            # These tests look for memory errors in SQL functions and vector searches, on a single thread.
            "connection::extensions::tests::arguments::",
            "connection::extensions::tests::vector_",
            # The runtime of ThreadSanitizer crashes on the thousands of nested calls in these tests.
            "limits::complexity::tests::hidden_height::",
            "limits::complexity::tests::substitution::",
            "limits::complexity::tests::deepest_statements_fit_in_half_the_stack",
        ),
    ),
}


def install_std_source():
    """Installs the source of Rust's standard library, unless it is installed."""
    if pathlib.Path(output("rustc", "--print", "sysroot"), "lib/rustlib/src/rust/library").is_dir():
        return
    assert shutil.which("rustup"), "the source of Rust's standard library is missing; install it, or install rustup"
    output("rustup", "component", "add", "rust-src")


@functools.cache
def build_tests(name):
    """Builds the tests with the sanitizer `name`, and returns the paths of their programs for each package.

    Separate builds would enable different features, and compile the shared dependencies once per package.
    """
    env = {
        **os.environ,
        "RUSTC_BOOTSTRAP": "1",
        "RUSTFLAGS": f"-Zsanitizer={name} -Cforce-frame-pointers=yes --cfg sanitizers",
        "CFLAGS": " ".join([f"-fsanitize={name}", *C_FLAGS, *SANITIZERS[name].c_flags]),
        "CARGO_INCREMENTAL": "0",
    }
    target_dir = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / f"sanitize-{name}"
    # With --target, Cargo does not instrument build scripts and macros.
    args = [
        "cargo",
        "test",
        "--locked",
        "--no-run",
        *(f"--package={package}" for package in PACKAGES),
        # Unlike --tests, these options include the targets that `cargo test` omits.
        "--lib",
        "--test=*",
        "--target",
        output("rustc", "--print", "host-tuple"),
        "--target-dir",
        target_dir,
        "--message-format",
        "json-render-diagnostics",
    ]
    if SANITIZERS[name].rebuilds_std:
        install_std_source()
        args.append("-Zbuild-std")
    built = subprocess.run(args, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True)
    assert built.returncode == 0, "could not build the tests"
    messages = [json.loads(line) for line in built.stdout.splitlines() if line.startswith("{")]
    programs = {package: [] for package in PACKAGES}
    for message in messages:
        if program := message.get("executable"):
            programs[pathlib.Path(message["manifest_path"]).parent.name].append(program)
    return programs


def run_program(sanitizer, package, program, args, **options):
    defaults = {"PROPTEST_CASES": str(PROPTEST_CASES), "RUST_MIN_STACK": str(STACK_BYTES)}
    env = {**defaults, **os.environ, sanitizer.variable: f"exitcode={REPORT_EXIT_CODE} {sanitizer.options}"}
    return subprocess.run([program, *args], cwd=ROOT / "crates" / package, env=env, text=True, **options)


def list_tests(program):
    return [line.removesuffix(": test") for line in output(program, "--list").splitlines() if line.endswith(": test")]


def find_virtual_time_tests(package):
    """Returns the names of the test functions that start with Tokio's clock paused."""
    pattern = re.compile(r"start_paused = true[^\]]*\]\s*async fn (\w+)")
    return {name for path in (ROOT / "crates" / package).rglob("*.rs") for name in pattern.findall(path.read_text())}


@pytest.fixture(scope="module", params=SANITIZERS)
def name(request):
    """The name of a sanitizer that has detected its planted bug."""
    install_debian_packages({"llvm-symbolizer": "llvm"})
    check_planted_bug(SANITIZERS[request.param], build_tests(request.param)["sqlite"])
    return request.param


def check_planted_bug(sanitizer, programs):
    test = PLANTED_MODULE + sanitizer.planted_test
    program = next((program for program in programs if test in list_tests(program)), None)
    assert program, f"the test {test} does not exist"
    done = run_program(sanitizer, "sqlite", program, ["--exact", test], capture_output=True)
    report = re.search(sanitizer.planted_report, done.stderr)
    assert report and done.returncode == REPORT_EXIT_CODE, f"the planted bug in {test} was not detected:\n{done.stderr}"
    print(f"detected the planted bug: {report[0]}")


def test_skipped_tests_exist(name):
    """A prefix that a renaming has left behind would no longer skip its tests."""
    tests = [test for programs in build_tests(name).values() for program in programs for test in list_tests(program)]
    prefixes = SKIPPED_TESTS + SANITIZERS[name].skipped_tests
    unmatched = [prefix for prefix in prefixes if not any(test.startswith(prefix) for test in tests)]
    assert not unmatched, "no test starts with these prefixes; correct or remove them"


@pytest.mark.parametrize("package", PACKAGES)
def test_no_report(name, package, subtests):
    sanitizer = SANITIZERS[name]
    skipped_prefixes = SKIPPED_TESTS + sanitizer.skipped_tests
    virtual_time_tests = find_virtual_time_tests(package)
    count = 0
    for program in sorted(build_tests(name)[package]):
        tests = [
            test
            for test in list_tests(program)
            if not test.startswith(skipped_prefixes) and test.split("::")[-1] not in virtual_time_tests
        ]
        if not tests:
            continue
        count += len(tests)
        code = run_program(sanitizer, package, program, ["--exact", *tests]).returncode
        with subtests.test(pathlib.Path(program).name):
            assert code != REPORT_EXIT_CODE, "the sanitizer has reported an error"
            assert code == 0
    assert count > 0
