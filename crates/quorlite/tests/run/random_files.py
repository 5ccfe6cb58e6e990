"""An application for the tests of `quorlite run` that performs random file operations and commits.

usage: random_files.py DATA_DIR NOTES_DIR SEED crash|handover

At startup, it checks DATA_DIR against the notes of the previous run, which may have been on another machine. With
`handover`, it exits after some operations. With `crash`, it prints "ready" and continues until it is killed.
"""

import hashlib
import json
import os
import random
import shutil
import sqlite3
import stat
import sys

SMALL_BYTES_MAX = 1 << 20
NAMES = ["a", "b", "c", "d-wal", "e-journal", "x'00'", os.fsdecode(b"caf\xe9")]

data_dir, notes_dir, seed, ending = sys.argv[1:]
os.chdir(data_dir)
random.seed(int(seed))


def describe_tree():
    """Maps each path to its size, mode, owner, content, modification time and hard links."""
    paths = [os.path.join(parent, name) for parent, dirs, files in os.walk("tree") for name in dirs + files]
    found = {path: os.lstat(path) for path in paths}
    tree = {}
    for path, status in found.items():
        content = os.readlink(path) if stat.S_ISLNK(status.st_mode) else None
        if stat.S_ISREG(status.st_mode):
            with open(path, "rb") as file:
                content = hashlib.sha256(file.read()).hexdigest()
        links = sorted(other for other in found if found[other].st_ino == status.st_ino)
        size = 0 if content is None else status.st_size
        tree[path] = [size, status.st_mode, status.st_uid, content, status.st_mtime_ns, links]
    return tree


def note(*record):
    os.write(notes, json.dumps(record).encode() + b"\n")


def check_previous_run(records):
    tree = describe_tree()
    assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
    number, committed = db.execute("SELECT max(id), tree FROM state").fetchone()
    assert number >= max(value for kind, value in records if kind == "acknowledged"), "a commit was lost"
    if records[-1][0] == "exit":
        assert tree == records[-1][1], f"after a handover: {tree} != {records[-1][1]}"
        return
    committed = json.loads(committed)
    since_commit = records[records.index(["committing", number]):]
    # A crash may lose changes that follow the last commit, and changes to large files.
    uncertain = {path for kind, paths in since_commit if kind == "changing" for path in paths}
    changed = {path for kind, paths in records if kind == "changing" for path in paths}
    for path in tree.keys() | committed.keys():
        is_large = path in committed and committed[path][0] > SMALL_BYTES_MAX
        if not any(path == other or path.startswith(other + "/") for other in (changed if is_large else uncertain)):
            found, expected = tree.get(path, [])[:4], committed.get(path, [])[:4]
            assert found == expected, f"after a crash, {path!r}: {found} != {expected}"


def write(path, mode):
    size = SMALL_BYTES_MAX + 1 if random.random() < 0.03 else random.choice([0, 1, 24, 4096, 70_000])
    with open(path, mode) as file:
        # Repeated content keeps large files cheap to upload.
        file.write((random.randbytes(64) * (size // 64 + 1))[:size])


def save_atomically(path, _):
    write("saving", "wb")
    os.rename("saving", path)


def link(path, other):
    os.link(path, other)
    # Changes through a hard link that is deleted again before the next commit are found only by the periodic scan.
    commit()


OPERATIONS = [
    lambda path, _: write(path, "wb"),
    lambda path, _: write(path, "ab"),
    save_atomically,
    link,
    lambda _, other: os.mkdir(other),
    lambda _, other: write(other, "xb"),
    lambda _, other: os.symlink("missing", other),
    lambda path, other: os.rename(path, other),
    lambda path, _: os.unlink(path),
    lambda path, _: shutil.rmtree(path),
    lambda path, _: os.truncate(path, 10),
    lambda path, _: os.chmod(path, random.choice([0o700, 0o750, 0o755])),
    lambda path, _: os.utime(path, ns=(0, random.randrange(1 << 60))),
]


def change_randomly():
    tree = describe_tree()
    dirs = ["tree", *sorted(path for path in tree if stat.S_ISDIR(tree[path][1]))]
    other = os.path.join(random.choice(dirs), random.choice(NAMES))
    path = random.choice([other, *sorted(tree)])
    operation = random.choice(OPERATIONS)
    if os.path.islink(path) and operation in OPERATIONS[:4]:
        return
    note("changing", [path, other, *(tree[path][5] if path in tree else [])])
    try:
        operation(path, other)
    except OSError:
        # For example, the path is a directory and the operation needs a file.
        pass


def commit():
    number = db.execute("SELECT coalesce(max(id), 0) + 1 FROM state").fetchone()[0]
    note("committing", number)
    db.execute("INSERT INTO state VALUES(?, ?)", (number, json.dumps(describe_tree())))
    note("acknowledged", number)


db = sqlite3.connect("state.db", isolation_level=None)
notes_path = os.path.join(notes_dir, "notes")
if os.path.exists(notes_path):
    with open(notes_path, encoding="ascii") as lines:
        check_previous_run([json.loads(line) for line in lines if line.endswith("\n")])
notes = os.open(notes_path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
os.makedirs("tree", exist_ok=True)
db.execute(f"PRAGMA journal_mode={random.choice(['WAL', 'DELETE', 'TRUNCATE', 'PERSIST'])}")
db.execute("CREATE TABLE IF NOT EXISTS state(id INTEGER PRIMARY KEY, tree)")
commit()
steps = 0
while steps < 80 or ending == "crash":
    steps += 1
    change_randomly()
    if random.random() < 0.2:
        commit()
    if steps == 80:
        print("ready", flush=True)
note("exit", describe_tree())
