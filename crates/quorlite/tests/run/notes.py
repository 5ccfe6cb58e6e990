"""An application for the tests of `quorlite run`: does to its SQLite databases and files what it is asked over HTTP.

usage: notes.py FOLDER PORT

It knows nothing of a cluster.

  GET /sql/DATABASE?SQL       runs statements, each committed by itself; answers the rows of the last one
  GET /write/FILE?TEXT        writes a file
  GET /copy/FILE?TARGET       copies a file over another, as restores do
  GET /hold                   starts a response and never finishes it
  GET /restart                starts again in the same process
  GET /end?CODE               ends
"""

import http.server
import os
import shutil
import sqlite3
import sys
import threading
import urllib.parse

folder, port = sys.argv[1:]


def run(path, argument):
    verb, _, name = path.strip("/").partition("/")
    location = os.path.join(folder, name)
    if verb == "sql":
        db = sqlite3.connect(location, isolation_level=None, timeout=10)
        rows = []
        for statement in argument.split(";"):
            rows = db.execute(statement).fetchall()
        db.close()
        return "\n".join("|".join(map(str, row)) for row in rows)
    if verb == "write":
        os.makedirs(os.path.dirname(location), exist_ok=True)
        with open(location, "w", encoding="utf-8") as file:
            file.write(argument)
    elif verb == "copy":
        shutil.copyfile(location, os.path.join(folder, argument))
    elif verb == "restart":
        os.execv(sys.executable, [sys.executable, *sys.argv])
    elif verb == "end":
        os._exit(int(argument))
    return "done"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        path, _, argument = self.path.partition("?")
        if path == "/hold":
            self.wfile.write(b"HTTP/1.0 200 OK\r\n")
            threading.Event().wait()
        try:
            status, answer = 200, run(urllib.parse.unquote(path), urllib.parse.unquote_plus(argument))
        except (OSError, sqlite3.Error) as error:
            status, answer = 500, f"{error}"
        self.send_response(status)
        self.end_headers()
        self.wfile.write(answer.encode())

    def log_message(self, *words):
        pass


http.server.ThreadingHTTPServer(("0.0.0.0", int(port)), Handler).serve_forever()
