"""Keeps selected tables of a cluster in a local SQLite file, using only outbound HTTP or HTTPS.

Usage: QUORLITE_TOKEN=... python3 local_copy.py URL FILE TABLE:KEY[,KEY]...

KEY names the columns of the table's primary key. For a private CA, set SSL_CERT_FILE.

Readers of FILE always see a state that the cluster has committed, also while this program is offline or reloads the
tables. The local tables have the cluster's columns and values, but not its column types, collations or indexes.
Invalid UTF-8 in text is replaced with U+FFFD.
"""

import http.client
import json
import os
import random
import sqlite3
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

# An idle change feed sends a message every 15 seconds.
TIMEOUT_S = 45
# Raise this for many devices, because a schema change makes all of them reload.
RELOAD_JITTER_S = 2
RETRY_DELAY_S_MIN = 1
RETRY_DELAY_S_MAX = 30


class OutdatedCopyError(Exception):
    """The change feed cannot continue the copy, so the tables must be reloaded."""


class UnsupportedTableError(Exception):
    """A table cannot be copied, so retrying would not help."""


def quote(*names):
    return ", ".join('"' + name.replace('"', '""') + '"' for name in names)


def decode_values(values):
    """With `stored_values`, a BLOB arrives as an array of bytes."""
    return [bytes(value) if isinstance(value, list) else value for value in values]


class Cluster:
    """The HTTP API of a node, a load balancer or a proxy."""

    def __init__(self, url, token):
        self.url = url.rstrip("/")
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}

    def send(self, target, body=None):
        request = urllib.request.Request(self.url + target, body, self.headers)
        return urllib.request.urlopen(request, timeout=TIMEOUT_S)

    def query(self, statements):
        """Runs the statements on one snapshot. Returns their results, and the log index of that snapshot."""
        # `lossy_text` replaces invalid UTF-8, as the change feed does. Otherwise, one such value fails every reload.
        target = "/db/query?level=linearizable&visible_index&stored_values&lossy_text"
        with self.send(target, json.dumps(statements).encode()) as response:
            body = json.load(response)
        for result in (body, *body.get("results", ())):
            if "error" in result:
                raise OSError(result["error"])
        return body["results"], body["raft_index"]

    def check_tables(self, tables):
        """Fails for a view, a virtual table or a table that the user may not read. The feed omits their changes."""
        for table in tables:
            # The feed splits its list of tables at commas, and trims each name.
            if "," in table or table != table.strip() or table.lower() == "_position":
                raise UnsupportedTableError(f"the table name {table!r} is not supported; rename the table")
        plans, _ = self.query([f"EXPLAIN QUERY PLAN SELECT * FROM {quote(table)} AS copied" for table in tables])
        for table, plan in zip(tables, plans, strict=True):
            first_step = plan["values"][0][-1]
            if first_step.partition(" USING ")[0] != "SCAN copied":
                raise UnsupportedTableError(f"{table} is a view or a virtual table; copy its source tables instead")

    def read_changes(self, tables, position):
        """Yields the messages of the change feed that follow `position`."""
        parameters = urllib.parse.urlencode({"from": position, "tables": ",".join(tables)})
        try:
            stream = self.send(f"/db/changes?stored_values&{parameters}")
        except urllib.error.HTTPError as error:
            if error.code == http.HTTPStatus.CONFLICT:
                raise OutdatedCopyError("the cluster was restored or replaced") from error
            raise
        with stream:
            for line in stream:
                message = json.loads(line)
                if "error" in message:
                    raise OSError(message["error"])
                if message.keys() & {"reset", "gap", "schema"}:
                    raise OutdatedCopyError(f"the change feed sent {message}")
                yield message


class LocalCopy:
    """The SQLite file. Changes become visible only in `commit`, together with their position in the change feed."""

    def __init__(self, path, keys):
        self.keys = keys
        self.db = sqlite3.connect(path)
        self.db.execute("PRAGMA journal_mode=WAL")
        self.db.execute("CREATE TABLE IF NOT EXISTS _position(selection TEXT, id TEXT)")

    def read_position(self):
        """Returns None unless the file contains the selected tables."""
        row = self.db.execute("SELECT id FROM _position WHERE selection = ?", [json.dumps(self.keys)]).fetchone()
        return row[0] if row else None

    def clear_position(self):
        self.db.rollback()
        self.db.execute("DELETE FROM _position")
        self.db.commit()

    def commit(self, position):
        self.db.execute("DELETE FROM _position")
        self.db.execute("INSERT INTO _position VALUES(?, ?)", [json.dumps(self.keys), position])
        self.db.commit()

    def replace_tables(self, results):
        # Python begins a transaction automatically only before a statement that changes rows.
        self.db.execute("BEGIN")
        for (table, key), result in zip(self.keys.items(), results, strict=True):
            columns = result["columns"]
            if not set(key) <= set(columns):
                raise UnsupportedTableError(f"the key of {table} must be among its columns: {', '.join(columns)}")
            self.db.execute(f"DROP TABLE IF EXISTS {quote(table)}")
            self.db.execute(f"CREATE TABLE {quote(table)}({quote(*columns)}, PRIMARY KEY({quote(*key)})) WITHOUT ROWID")
            for values in result.get("values", ()):
                self.insert(table, values)

    def insert(self, table, values):
        placeholders = ", ".join("?" * len(values))
        try:
            self.db.execute(f"INSERT INTO {quote(table)} VALUES({placeholders})", decode_values(values))
        except sqlite3.IntegrityError as error:
            raise UnsupportedTableError(f"the key of {table} must be unique and not NULL: {error}") from error

    def apply(self, event):
        # Like SQLite, `bytes.lower` ignores the case of ASCII letters only.
        table = next(name for name in self.keys if name.encode().lower() == event["table"].encode().lower())
        before, after = event.get("before"), event.get("after")
        columns = [column[0] for column in self.db.execute(f"SELECT * FROM {quote(table)} LIMIT 0").description]
        for column in columns:
            if column not in (before or after):
                raise UnsupportedTableError(
                    f"{table}.{column} is a virtual generated column, which the change feed omits; make it STORED"
                )
        if before:
            condition = " AND ".join(f"{quote(column)} = ?" for column in self.keys[table])
            key = decode_values(before[column] for column in self.keys[table])
            self.db.execute(f"DELETE FROM {quote(table)} WHERE {condition}", key)
        if after:
            self.insert(table, [after[column] for column in columns])


def follow(cluster, copy):
    """Loads the tables if necessary, and applies changes until the stream ends. Yields after each message."""
    cluster.check_tables(copy.keys)
    position = copy.read_position()
    if position is None:
        # The first message of the feed commits these rows, because its ID also identifies the cluster.
        results, position = cluster.query([f"SELECT * FROM {quote(table)}" for table in copy.keys])
        copy.replace_tables(results)
        del results
    for message in cluster.read_changes(copy.keys, position):
        for event in message.get("events", ()):
            copy.apply(event)
        # A large write arrives in several parts, and only the last part has a new ID.
        if message.get("id", position) != position:
            position = message["id"]
            copy.commit(position)
        yield


def keep_current(cluster, copy):
    delay_s = RETRY_DELAY_S_MIN
    while True:
        try:
            for _ in follow(cluster, copy):
                delay_s = RETRY_DELAY_S_MIN
        except OutdatedCopyError as reason:
            print(f"reloading the tables: {reason}", file=sys.stderr)
            copy.clear_position()
            delay_s = RELOAD_JITTER_S
        except UnsupportedTableError as error:
            copy.clear_position()
            sys.exit(f"error: {error}")
        except (OSError, ValueError, http.client.HTTPException) as error:
            print(f"could not update the copy, retrying: {error}", file=sys.stderr)
        copy.db.rollback()
        time.sleep(random.uniform(0, delay_s))
        delay_s = min(2 * delay_s, RETRY_DELAY_S_MAX)


def main():
    selections = [argument.rsplit(":", 1) for argument in sys.argv[3:]]
    if not selections or any(len(selection) != 2 for selection in selections):
        sys.exit(__doc__)
    url, path = sys.argv[1:3]
    keys = {table: key.split(",") for table, key in selections}
    keep_current(Cluster(url, os.environ.get("QUORLITE_TOKEN")), LocalCopy(path, keys))


if __name__ == "__main__":
    main()
