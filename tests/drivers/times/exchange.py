"""Stores a timestamp with the Python driver, and prints each client's timestamp in microseconds since 1970."""

import datetime
import sys

import quorlite

EPOCH = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)

connection = quorlite.connect(sys.argv[1], autocommit=True)
local = datetime.datetime(2024, 7, 1, 13, 14, 15, 123456)
connection.execute("INSERT INTO event VALUES ('python', ?)", [local.astimezone().isoformat(" ")])
connection.execute("INSERT INTO event VALUES ('python-naive', ?)", [local.isoformat(" ")])
for client, text in connection.execute("SELECT client, at FROM event ORDER BY client"):
    print(client, (datetime.datetime.fromisoformat(text).astimezone() - EPOCH) // datetime.timedelta(microseconds=1))
