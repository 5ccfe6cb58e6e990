"""Checks that the simulated power loss discards exactly the data that was not fsynced.

Each case runs a small program that kills itself with SIGKILL, cuts the power, and compares the remaining files with
the expected contents.
"""

import os
import signal
import sqlite3
import subprocess
import sys

import pytest

from harness.powerloss import disk

pytestmark = pytest.mark.selftest


PRELUDE = """
import ctypes, errno, os, sqlite3, struct, threading, time
def order(flush_us=0, flush_fuse=0, write_fuse=0, error=errno.EIO, clock_s=0):
    with open(os.environ["POWERLOSS_FAULTS"], "r+b") as faults:
        faults.write(struct.pack("=IIIIq", flush_us, flush_fuse, write_fuse, error, int(clock_s * 1e9)))
def fails(what, error=errno.EIO):
    try: what()
    except OSError as caught: return caught.errno == error
    return False
def at(name): return os.path.join(os.environ["POWERLOSS_ROOT"], name)
def put(name, data, flags=0, sync=True):
    fd = os.open(at(name), os.O_CREAT | os.O_RDWR | flags, 0o644)
    os.write(fd, data)
    if sync: os.fsync(fd)
    return fd
def sync_dir(name=""):
    fd = os.open(at(name), os.O_RDONLY | os.O_DIRECTORY)
    os.fsync(fd)
    os.close(fd)
"""

# Name, program, expected file contents (None if the file must not exist), options for `Disk`.
CASES = [
    (
        "unsynced bytes are lost",
        """
fd = put("a", b"old"); os.pwrite(fd, b"new", 3)
""",
        {"a": b"old"},
        {},
    ),
    (
        "synced bytes are kept",
        """
fd = put("a", b"old"); os.pwrite(fd, b"new", 3); os.fdatasync(fd)
""",
        {"a": b"oldnew"},
        {},
    ),
    (
        "an overwrite in the middle",
        """
fd = put("a", b"x" * 10000); os.pwrite(fd, b"yyy", 5000); os.fdatasync(fd); os.pwrite(fd, b"zzz", 7000)
""",
        {"a": b"x" * 5000 + b"yyy" + b"x" * 4997},
        {},
    ),
    (
        "append mode",
        """
fd = put("a", b"one", os.O_APPEND); os.write(fd, b"two"); os.fsync(fd); os.writev(fd, [b"three", b"four"])
""",
        {"a": b"onetwo"},
        {},
    ),
    (
        "a truncation is not durable until fsync",
        """
fd = put("a", b"abcdef"); os.ftruncate(fd, 2)
""",
        {"a": b"abcdef"},
        {},
    ),
    (
        "truncated bytes do not reappear",
        """
fd = put("a", b"abcdef"); os.ftruncate(fd, 2); os.ftruncate(fd, 6); os.pwrite(fd, b"f", 5); os.fsync(fd)
""",
        {"a": b"ab\0\0\0f"},
        {},
    ),
    (
        "opening with truncation",
        """
put("a", b"abcdef"); sync_dir(); fd = put("a", b"x", os.O_TRUNC); put("b", b"abcdef"); put("b", b"x", os.O_TRUNC, sync=False)
""",
        {"a": b"x", "b": b"abcdef"},
        {},
    ),
    (
        "allocation",
        """
fd = put("a", b"abc"); os.posix_fallocate(fd, 0, 8); os.fsync(fd)
""",
        {"a": b"abc\0\0\0\0\0"},
        {},
    ),
    (
        "copies inside the kernel",
        """
one = put("a", b"abcdef"); two = put("b", b""); os.lseek(one, 0, 0)
# Python has no os.copy_file_range if it was built for an old glibc.
assert ctypes.CDLL(None).copy_file_range(one, None, two, None, ctypes.c_size_t(6), 0) == 6; os.fsync(two)
three = put("c", b""); os.lseek(one, 0, 0); os.sendfile(three, one, 0, 6)
""",
        {"b": b"abcdef", "c": b""},
        {},
    ),
    (
        "a new file that was never synced does not exist",
        """
put("a", b"abc", sync=False)
""",
        {"a": None},
        {},
    ),
    (
        "a synced directory entry with unsynced contents",
        """
put("a", b"abc", sync=False); sync_dir()
""",
        {"a": b""},
        {},
    ),
    (
        "syncing a new file makes its directory entry durable",
        """
os.mkdir(at("d")); put("d/a", b"abc")
""",
        {"d/a": b"abc"},
        {},
    ),
    (
        "in strict mode, a new file needs a directory fsync",
        """
put("a", b"abc"); put("b", b"abc"); sync_dir(); put("c", b"abc")
""",
        {"a": b"abc", "b": b"abc", "c": None},
        {"strict": True},
    ),
    (
        "a rename is not durable until the directory is synced",
        """
put("a", b"old"); put("b", b"new"); sync_dir(); os.rename(at("b"), at("a"))
""",
        {"a": b"old", "b": b"new"},
        {},
    ),
    (
        "a synced rename",
        """
put("a", b"old"); put("b", b"new"); sync_dir(); os.rename(at("b"), at("a")); sync_dir()
""",
        {"a": b"new", "b": None},
        {},
    ),
    (
        "a renamed file whose contents were not synced",
        """
put("a", b"old"); sync_dir(); put("b", b"new", sync=False); os.rename(at("b"), at("a")); sync_dir()
""",
        {"a": b""},
        {},
    ),
    (
        "a removal is not durable until the directory is synced",
        """
put("a", b"abc"); put("b", b"abc"); sync_dir(); os.unlink(at("a")); sync_dir(); os.unlink(at("b"))
""",
        {"a": None, "b": b"abc"},
        {},
    ),
    (
        "a reused inode number",
        """
for round in range(20):
    fd = put("a", b"%d" % round); sync_dir(); os.close(fd); os.unlink(at("a"))
    fd = put("b", b"", sync=False); os.close(fd); os.unlink(at("b"))
put("c", b"new", sync=False)
sync_dir()
""",
        {"a": None, "b": None, "c": b""},
        {},
    ),
    (
        "an inode number reused for SQLite's shared memory",
        """
import mmap
for round in range(50):
    fd = put("a%d" % round, b"x" * 100); os.close(fd); os.unlink(at("a%d" % round))
    fd = os.open(at("db-shm"), os.O_CREAT | os.O_RDWR); os.ftruncate(fd, 4096)
    mmap.mmap(fd, 4096).close(); os.close(fd); os.unlink(at("db-shm"))
""",
        {"db-shm": None},
        {},
    ),
    (
        "a directory that was renamed",
        """
os.mkdir(at("new")); put("new/a", b"abc"); sync_dir("new"); sync_dir()
os.rename(at("new"), at("now")); sync_dir(); put("now/b", b"x", sync=False)
""",
        {"new/a": None, "now/a": b"abc", "now/b": None},
        {},
    ),
    (
        "an fsync that does nothing",
        """
fd = put("log-1", b"abc"); put("db", b"abc"); sync_dir(); os.pwrite(fd, b"def", 3); os.fsync(fd)
""",
        {"log-1": b"", "db": b"abc"},
        {"ignore_fsync": "log-*"},
    ),
    (
        "a failed fsync loses its data even if a later fsync succeeds",
        """
fd = put("a", b"one"); sync_dir(); os.pwrite(fd, b"two", 3); order(flush_fuse=2); os.fsync(fd)
os.pwrite(fd, b"three", 6); assert fails(lambda: os.fdatasync(fd)); os.pwrite(fd, b"four", 11); os.fdatasync(fd)
""",
        {"a": b"onetwo\0\0\0\0\0four"},
        {},
    ),
    (
        "a write that fails",
        """
fd = put("a", b"one"); order(write_fuse=1, error=errno.ENOSPC)
assert fails(lambda: os.pwrite(fd, b"two", 3), errno.ENOSPC); os.pwrite(fd, b"new", 3); os.fsync(fd)
""",
        {"a": b"onenew"},
        {},
    ),
    (
        "a slow disk and a skewed clock",
        """
fd = put("a", b"one"); sync_dir(); order(flush_us=200000, clock_s=1000)
before, wall = time.monotonic(), time.time(); os.pwrite(fd, b"two", 3); os.fsync(fd); order()
assert time.monotonic() - before > 0.19 and 800 < wall - time.time() < 1000
os.pwrite(fd, b"yes", 6); os.fsync(fd)
""",
        {"a": b"onetwoyes"},
        {},
    ),
    (
        "concurrent fsyncs from many threads",
        """
fds = [put("f%d" % n, b"") for n in range(8)]
def work(fd):
    for k in range(200):
        os.pwrite(fd, b"%08d" % k, 8 * k); os.fdatasync(fd)
    os.pwrite(fd, b"unsynced", 8 * 200)
threads = [threading.Thread(target=work, args=(fd,)) for fd in fds]
[t.start() for t in threads]; [t.join() for t in threads]
""",
        {f"f{n}": b"".join(b"%08d" % k for k in range(200)) for n in range(8)},
        {},
    ),
]


def run(directory, library, program, options):
    """Runs a program on a new disk until it kills itself, and returns the disk."""
    test_disk = disk.Disk(directory, library, **options)
    run_on_disk(test_disk, program)
    return test_disk


def run_on_disk(test_disk, program):
    text = PRELUDE + program + "\nos.kill(os.getpid(), 9)\n"
    done = subprocess.run([sys.executable, "-c", text], env={**os.environ, **test_disk.env}, stdin=subprocess.DEVNULL)
    assert done.returncode == -signal.SIGKILL, f"the program exited with {done.returncode}"


def read_file(test_disk, name):
    path = test_disk.root / name
    return path.read_bytes() if path.exists() else None


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return disk.build(tmp_path_factory.mktemp("library"))


@pytest.mark.parametrize(("program", "expected", "options"), [pytest.param(*case, id=name) for name, *case in CASES])
def test_files_after_power_loss(tmp_path, library, program, expected, options):
    test_disk = run(tmp_path, library, program, options)
    test_disk.cut()
    assert {file: read_file(test_disk, file) for file in expected} == expected


def test_process_crash(tmp_path, library):
    """After a process crash without power loss, an fsync by the next process covers the writes of the first."""
    test_disk = run(tmp_path / "crash", library, 'fd = put("a", b"one"); sync_dir(); os.pwrite(fd, b"two", 3)', {})
    run_on_disk(test_disk, 'fd = os.open(at("a"), os.O_RDWR); os.fsync(fd)')
    test_disk.cut()
    assert read_file(test_disk, "a") == b"onetwo", f"after a crash of the process: {read_file(test_disk, 'a')}"
    run_on_disk(test_disk, 'fd = os.open(at("a"), os.O_RDWR); os.pwrite(fd, b"x", 0)')
    test_disk.cut()
    assert read_file(test_disk, "a") == b"onetwo", f"after the second cut: {read_file(test_disk, 'a')}"
    test_disk.cut()
    test_disk.cut()
    assert read_file(test_disk, "a") == b"onetwo", (
        f"after cuts with no process between them: {read_file(test_disk, 'a')}"
    )
    (test_disk.shadow / "inodes").mkdir()
    run_on_disk(test_disk, 'fd = os.open(at("a"), os.O_RDWR); os.pwrite(fd, b"x", 0)')
    test_disk.cut()
    assert read_file(test_disk, "a") == b"onetwo", (
        f"after a process that was killed as it started: {read_file(test_disk, 'a')}"
    )


def test_crash_during_fsync(tmp_path, library):
    test_disk = run(tmp_path, library, 'put("a", b"x" * 100000000); sync_dir()', {})
    for attempt in range(8):
        run_on_disk(
            test_disk,
            f"""
fd = os.open(at("a"), os.O_RDWR); os.pwrite(fd, b"x", 99999999)
threading.Thread(target=os.fsync, args=(fd,)).start(); time.sleep({0.005 * attempt})
""",
        )
        flushed = (test_disk.shadow / "tree" / "a").read_bytes()
        assert len(flushed) == flushed.count(b"x") == 100000000, (
            "killing a process during fsync lost previously synced data"
        )


def test_mix_mode(tmp_path, library):
    """In mix mode, synced data always survives, and the seed determines which unsynced data survives."""
    program = 'fd = put("a", b"A" * 65536); os.pwrite(fd, b"B" * 65536, 32768)'
    outcomes = {}
    for seed in [*range(12), *range(12)]:
        test_disk = run(tmp_path / f"mix{seed}-{len(outcomes)}-{seed in outcomes}", library, program, {})
        test_disk.cut("mix", seed)
        data = read_file(test_disk, "a")
        assert data[:32768] == b"A" * 32768, f"seed {seed} lost synced bytes"
        assert set(data) <= set(b"AB\0"), f"seed {seed} invented bytes"
        assert outcomes.setdefault(seed, data) == data, f"seed {seed} is not deterministic"
    assert len(set(outcomes.values())) > 4, "the seeds produced too few distinct outcomes"
    assert any(b"B" in data and data != b"A" * 32768 + b"B" * 65536 for data in outcomes.values()), "nothing was torn"


@pytest.mark.parametrize("ignore_fsync", [None, "*-wal"])
@pytest.mark.parametrize(("mode", "cut_seed"), [("drop", 0), ("mix", 1), ("mix", 2)])
def test_sqlite(tmp_path, library, ignore_fsync, mode, cut_seed):
    """SQLite in WAL mode with synchronous=FULL keeps its commits, but loses them if fsync of the WAL does nothing."""
    program = """
db = sqlite3.connect(at("db"), isolation_level=None)
db.execute("PRAGMA journal_mode=WAL"); db.execute("PRAGMA synchronous=FULL"); db.execute("CREATE TABLE t(x)")
sync_dir()
for k in range(50): db.execute("INSERT INTO t VALUES(?)", (k,))
"""
    test_disk = run(tmp_path, library, program, {"ignore_fsync": ignore_fsync})
    test_disk.cut(mode, cut_seed)
    db = sqlite3.connect(test_disk.root / "db")
    tables = db.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]
    found = db.execute("SELECT count(*) FROM t").fetchone()[0] if tables else None
    assert db.execute("PRAGMA integrity_check").fetchone()[0] == "ok"
    if ignore_fsync is None:
        assert found == 50
    elif mode == "drop":
        assert found != 50
