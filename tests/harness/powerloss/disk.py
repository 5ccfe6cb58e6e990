"""Simulates power loss on a directory, for unmodified programs.

usage, for callers that are not written in Python:

    tests/harness/powerloss/disk.py build DIR                       compiles the library and prints its path
    tests/harness/powerloss/disk.py cut ROOT SHADOW drop|mix SEED   cuts the power and prints bytes lost and bytes kept

An LD_PRELOAD library keeps a shadow copy of everything that a process has fsynced (see shadow.c). This module builds
the library, sets up the environment that loads it, and simulates the power cut by rewriting the directory. Kill the
processes with SIGKILL first. The kernel keeps their writes, so the difference from the shadow is exactly the
unsynced data.

The mode determines which unsynced data and directory changes survive:

    drop   none
    files  all unsynced data of a file or none, independently for each file; directory changes as for mix
    mix    a random subset of each file's dirty 4 KiB pages, some torn at a 512-byte sector boundary; either the old or
           the new file size; and either all directory changes or none, because a journal keeps them in order
"""

import errno
import os
import pathlib
import random
import shutil
import struct
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
PAGE = 4096
SECTOR = 512
KEPT_SHARES = (0.0, 0.1, 0.5, 0.9)
TORN_SHARE = 0.05

# Size of the fault control file that faults.c maps. All zeros means no faults.
FAULTS_BYTES = 64


def build(directory):
    """Compiles the library into `directory` and returns its path."""
    library = pathlib.Path(directory) / "powerloss.so"
    compiler = os.environ.get("CC", "cc")
    subprocess.run(
        [
            compiler,
            # C23, in the spelling that Debian 12's GCC also accepts. The GitHub workflows use that compiler.
            "-std=gnu2x",
            "-O2",
            "-Wall",
            "-Wextra",
            "-Werror",
            "-shared",
            "-fPIC",
            "-o",
            library,
            HERE / "interpose.c",
            HERE / "shadow.c",
            HERE / "faults.c",
            "-lpthread",
            "-ldl",
        ],
        check=True,
    )
    return library


class Disk:
    """The data directory `root` of one process, and its shadow copy."""

    def __init__(self, directory, library, ignore_fsync=None, strict=False):
        directory = pathlib.Path(directory)
        self.root = directory / "disk"
        self.shadow = directory / "shadow"
        self.root.mkdir(parents=True)
        self.shadow.mkdir()
        self.faults = directory / "faults"
        self.faults.write_bytes(bytes(FAULTS_BYTES))
        self.env = {
            "LD_PRELOAD": str(library),
            "POWERLOSS_ROOT": str(self.root),
            "POWERLOSS_SHADOW": str(self.shadow),
            "POWERLOSS_FAULTS": str(self.faults),
        }
        if ignore_fsync:
            self.env["POWERLOSS_LIE_PATTERN"] = ignore_fsync
        if strict:
            self.env["POWERLOSS_STRICT"] = "1"

    @classmethod
    def at(cls, root, shadow):
        """Opens a disk that another program created."""
        disk = cls.__new__(cls)
        disk.root, disk.shadow = pathlib.Path(root), pathlib.Path(shadow)
        return disk

    def fail_fsync(self, number, error=errno.EIO):
        """Makes one of the process's next fsyncs fail with `error`. 1 means the next one, and 0 none."""
        with self.faults.open("r+b") as faults:
            # faults.c defines the fields.
            faults.write(struct.pack("=IIII", 0, number, 0, error))

    def cut(self, mode="drop", seed=0):
        """Replaces the directory with its contents after a power loss. Returns the numbers of bytes lost and kept."""
        rng = random.Random(seed)
        counts = {"lost": 0, "kept": 0}
        if not (self.shadow / "taken").exists():
            # No process got far enough to change anything.
            return counts
        after = pathlib.Path(tempfile.mkdtemp(dir=self.root.parent))
        newest = {path.stat().st_ino: path for path in list_files(self.root)}
        keeps_names = mode != "drop" and rng.random() < 0.5
        names = self.root if keeps_names else self.shadow / "tree"
        for path in list_directories(names):
            (after / path.relative_to(names)).mkdir()
        for path, flushed, ino in self.present_names() if keeps_names else self.durable_names():
            old = flushed.read_bytes() if flushed else b""
            live = newest.pop(ino, None)
            new = live.read_bytes() if live else old
            if live and old == new:
                os.link(live, after / path)
                continue
            (after / path).write_bytes(surviving_bytes(old, new, mode, rng, counts))
        shutil.rmtree(self.root)
        shutil.rmtree(self.shadow)
        self.shadow.mkdir()
        after.rename(self.root)
        return counts

    def inodes(self):
        """Returns (real inode number, sequence number, path of the synced bytes) for each file, newest last."""
        parts = [(*map(int, path.name.split(".")), path) for path in (self.shadow / "inodes").iterdir()]
        return sorted(parts)

    def durable_names(self):
        """Returns (path, path of the synced bytes, real inode number) for each durable directory entry."""
        tree = self.shadow / "tree"
        real = {path.stat().st_ino: ino for ino, _, path in self.inodes()}
        return [(path.relative_to(tree), path, real[path.stat().st_ino]) for path in list_files(tree)]

    def present_names(self):
        """Like `durable_names`, but for every current directory entry, whether or not it is durable."""
        flushed = {ino: path for ino, _, path in self.inodes()}
        found = [(path.relative_to(self.root), path.stat().st_ino) for path in list_files(self.root)]
        return [(path, flushed.get(ino), ino) for path, ino in found]


def surviving_bytes(old, new, mode, rng, counts):
    """Returns a file's contents after the power loss, given its synced contents `old` and its latest contents `new`."""
    if mode == "drop" or old == new or (mode == "files" and rng.random() < 0.5):
        counts["lost"] += differing_bytes(old, new)
        return old
    if mode == "files":
        counts["kept"] += differing_bytes(old, new)
        return new
    share = rng.choice(KEPT_SHARES)
    size = len(rng.choice((old, new)))
    left = bytearray(old[:size].ljust(size, b"\0"))
    for at in range(0, size, PAGE):
        page = new[at : min(at + PAGE, size)]
        if left[at : at + len(page)] == page:
            continue
        if rng.random() >= share:
            counts["lost"] += len(page)
            continue
        if rng.random() < TORN_SHARE:
            page = page[: SECTOR * rng.randrange(1, PAGE // SECTOR)]
        left[at : at + len(page)] = page
        counts["kept"] += len(page)
    return bytes(left)


def differing_bytes(old, new):
    """Returns the number of bytes in pages that differ."""
    pages = range(0, max(len(old), len(new)), PAGE)
    return sum(len(new[at : at + PAGE]) for at in pages if old[at : at + PAGE] != new[at : at + PAGE])


def list_files(directory):
    """Returns the regular files under `directory`, except for SQLite's shared memory files."""
    found = (path for path in sorted(directory.rglob("*")) if path.is_file() and not path.is_symlink())
    return [path for path in found if not path.name.endswith("-shm")]


def list_directories(directory):
    return [path for path in sorted(directory.rglob("*")) if path.is_dir()]


def main(args):
    match args:
        case ["build", directory]:
            print(build(directory))
        case ["cut", root, shadow, ("drop" | "mix") as mode, seed]:
            counts = Disk.at(root, shadow).cut(mode, int(seed))
            print(counts["lost"], counts["kept"])
        case _:
            raise SystemExit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
