"""The checklist that every libSQL client must pass, in any language.

It covers schema changes, types, parameters, a unique constraint violation, transactions, idle connections, and a
leader failure during a transaction.

Each client provides a program that runs these commands on one connection. Commands and responses are lines of JSON:

    {"run": SQL, "args": [VALUE, …]}                        {"rows": [[VALUE, …], …]}, or {"error": TEXT}
    {"begin": true} {"commit": true} {"rollback": true}     {}, or {"error": TEXT}

VALUE is null, {"integer": "7"}, {"real": 1.5}, {"text": "x"} or {"blob": "00ff"}. The program exits at end of input.
"""

import json
import subprocess
import tempfile
import threading
import time

from connection import decode, encode
from harness.cluster import check

# Timeout for one command. It is long enough for an election.
RESPONSE_TIMEOUT_S = 60

# libSQL's own server drops a connection that has been idle for this long.
IDLE_S = 11

TEXT = 'it\'s "quoted" ünïcödé 😀 <b>&amp;</b>\n'


class ClientError(Exception):
    """An error raised by the client library."""


class Connection:
    """One client connection in a child process. The process is killed at the end of the `with` block."""

    def __init__(self, args, env):
        self.errors = tempfile.TemporaryFile("w+")
        # Whether a statement of `transaction` has failed, which leaves the transaction open.
        self.needs_rollback = False
        self.program = subprocess.Popen(
            [str(word) for word in args],
            env=env,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.errors,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.program.kill()
        self.program.wait()

    def send(self, **command):
        """Sends a command and returns its response."""
        watchdog = threading.Timer(RESPONSE_TIMEOUT_S, self.program.kill)
        watchdog.start()
        try:
            self.program.stdin.write(json.dumps(command) + "\n")
            self.program.stdin.flush()
            line = self.program.stdout.readline()
        except BrokenPipeError:
            line = ""
        finally:
            watchdog.cancel()
        if not line:
            self.errors.seek(0)
            check(False, f"no response to {command}\n{self.errors.read()[-4000:].rstrip()}")
        response = json.loads(line)
        if "error" in response:
            raise ClientError(response["error"])
        return response

    def run(self, sql, *args):
        """Runs a statement, and returns its rows."""
        return [tuple(map(decode, row)) for row in self.send(run=sql, args=list(map(encode, args)))["rows"]]

    def expect_error(self, text, sql, *args):
        """Runs a statement that must fail with `text`."""
        try:
            self.run(sql, *args)
        except ClientError as error:
            check(text in str(error), f"{sql}: {error}")
        else:
            check(False, f"{sql} did not fail")

    def transaction(self, *statements):
        """Runs statements in a transaction, and commits it."""
        self.send(begin=True)
        self.needs_rollback = True
        for statement in statements:
            self.run(*statement)
        self.needs_rollback = False
        self.send(commit=True)

    def count(self, table, where="1"):
        return self.run(f"SELECT count(*) FROM {table} WHERE {where}")[0][0]


def run_checklist(connection, table, has_transactions, idle_s, kill_leader):
    """Runs the checklist. `table` must not exist yet, and the connection must be to a follower."""
    insert = f"INSERT INTO {table}(t) VALUES(?)"
    connection.run(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT UNIQUE, b BLOB, n TEXT)")
    row = (4294967297, -1.5, TEXT, b"\0\x89\xff\x01", None)
    connection.run(f"INSERT INTO {table}(i, r, t, b, n) VALUES(?, ?, ?, ?, ?)", *row)
    rows = connection.run(f"SELECT i, r, t, b, n FROM {table} WHERE t = ? AND i > ?", TEXT, 7)
    check(rows == [row], f"{row} was read back as {rows}")
    connection.expect_error(f"UNIQUE constraint failed: {table}.t", insert, TEXT)
    time.sleep(idle_s)
    connection.run(insert, "after a pause")
    if not has_transactions:
        kill_leader()
        connection.run(insert, "after the leader")
        check(connection.count(table) == 3, "rows are missing")
        return

    connection.send(begin=True)
    connection.run(f"DELETE FROM {table}")
    check(connection.count(table) == 0, "a transaction does not see its own DELETE")
    connection.send(rollback=True)
    check(connection.count(table) == 2, "ROLLBACK did nothing")

    connection.send(begin=True)
    connection.run(insert, "before a pause")
    time.sleep(idle_s)
    connection.run(insert, "within a transaction")
    connection.send(commit=True)
    check(connection.count(table) == 4, "COMMIT did nothing")

    connection.send(begin=True)
    connection.run(insert, "lost")
    kill_leader()
    try:
        connection.run(insert, "lost too")
        connection.send(commit=True)
    except ClientError:
        try:
            connection.send(rollback=True)
        except ClientError:
            pass  # Some libraries have already rolled back.
    else:
        check(False, "a transaction committed although its node crashed")
    check(connection.count(table, "t LIKE 'lost%'") == 0, "the lost transaction was partially applied")
    connection.transaction((insert, "found"), (insert, "found too"))
    check(connection.count(table) == 6, "the transaction after the lost one did nothing")
