"""The application that `tests/supervisor/takeovers` runs: inserts rows into a SQLite database and logs each successful commit.

usage: rows_application.py DATA_DIR NOTES_DIR JOURNAL_MODE SYNCHRONOUS WRITERS

It is unaware of the cluster. NOTES_DIR must be outside DATA_DIR. The application appends a line to `commits` after
each commit. On every start, it checks the logged commits against the database and appends the result to `starts`.
"""

import os
import pathlib
import random
import sqlite3
import sys
import time

directory, notes, journal, synchronous, writers = sys.argv[1:]
notes = pathlib.Path(notes)


def connect():
    db = sqlite3.connect(os.path.join(directory, "rows.db"), isolation_level=None, timeout=30)
    db.execute(f"PRAGMA journal_mode={journal}")
    db.execute(f"PRAGMA synchronous={synchronous}")
    return db


def note(name, line):
    with open(notes / name, "a", encoding="ascii") as file:
        file.write(line + "\n")


def verify(db):
    """Describes any corruption or missing commits. Returns an empty string if the database is intact."""
    integrity = db.execute("PRAGMA integrity_check").fetchone()[0]
    if integrity != "ok":
        return f"integrity_check: {integrity}"
    rows = dict(db.execute("SELECT n, who FROM rows"))
    commits = (notes / "commits").read_text(encoding="ascii").split("\n")[:-1]
    missing = [line for line in commits if rows.get(int(line.split()[0])) != line.split()[1]]
    return f"{len(missing)} commits are missing: {missing[:3]} … {missing[-3:]}, of {len(commits)}; the database has {len(rows)}" if missing else ""


def write():
    db = connect()
    count = 0
    while True:
        count += 1
        who = f"{os.getpid()}-{count}"
        db.execute("BEGIN IMMEDIATE")
        number = db.execute("SELECT coalesce(max(n), 0) + 1 FROM rows").fetchone()[0]
        # Occasionally write a transaction that is larger than the cache, or roll one back.
        size = random.choice([10, 10, 100, 1000, 20000 if count % 50 == 0 else 10])
        db.execute("INSERT INTO rows VALUES(?, ?, randomblob(?))", (number, who, size))
        db.execute("UPDATE rows SET filling = randomblob(20) WHERE n = ?", (random.randint(1, number),))
        if count % 10 == 0:
            db.execute("ROLLBACK")
            continue
        db.execute("COMMIT")
        note("commits", f"{number} {who}")


def main():
    (notes / "commits").touch()
    db = connect()
    db.execute("CREATE TABLE IF NOT EXISTS rows(n INTEGER PRIMARY KEY, who TEXT, filling BLOB)")
    problem = verify(db)
    db.close()
    note("starts", f"{directory} {os.getpid()} {problem or 'ok'}")
    for _ in range(int(writers) - 1):
        if os.fork() == 0:
            write()
    if int(writers) > 1:
        # Kill one of the writer processes at random times, possibly in the middle of a commit.
        victim = os.fork()
        while True:
            if victim == 0:
                write()
            time.sleep(random.random())
            os.kill(victim, 9)
            os.waitpid(victim, 0)
            victim = os.fork()
    write()


main()
