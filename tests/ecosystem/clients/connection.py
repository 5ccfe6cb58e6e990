"""Runs the commands of checklist.py on a Python client's connection.

usage: connection.py DIR NAME URL

DIR/connections.py defines a class for each NAME, with `run(sql, args)`, `begin()`, `commit()` and `rollback()`.
"""

import json
import os
import pathlib
import runpy
import sys


def encode(value):
    for kind, name, text in (
        (int, "integer", str),
        (float, "real", float),
        (str, "text", str),
        (bytes, "blob", bytes.hex),
    ):
        if isinstance(value, kind):
            return {name: text(value)}
    return None


def decode(value):
    if value is None:
        return None
    ((name, text),) = value.items()
    return {"integer": int, "real": float, "text": str, "blob": bytes.fromhex}[name](text)


def run_command(connection, command):
    """Runs a command and returns its response."""
    try:
        if "run" in command:
            rows = connection.run(command["run"], tuple(map(decode, command["args"])))
            return {"rows": [list(map(encode, row)) for row in rows]}
        ((name, _),) = command.items()
        getattr(connection, name)()
        return {}
    except Exception as error:
        return {"error": str(error) or repr(error)}


def main(directory, name, url):
    classes = runpy.run_path(str(pathlib.Path(__file__).resolve().parent / directory / "connections.py"))
    connection = classes[name](url, os.environ.get("QUORLITE_TOKEN", ""))
    for line in sys.stdin:
        print(json.dumps(run_command(connection, json.loads(line))), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
