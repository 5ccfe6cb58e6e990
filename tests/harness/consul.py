"""A fake Consul server with the part of the key-value API that discovery uses.

usage: tests/harness/consul.py PORT

GET returns a list with the key-value pair, or 404. PUT returns whether it stored the value. With cas=0, PUT only
creates new keys.
"""

import base64
import http.server
import json
import sys
import threading

KEYS = {}
LOCK = threading.Lock()


class Agent(http.server.BaseHTTPRequestHandler):
    """Handles one connection."""

    protocol_version = "HTTP/1.1"

    def respond(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        key = self.path.partition("?")[0]
        with LOCK:
            value = KEYS.get(key)
        if value is None:
            self.respond(404, "")
        else:
            self.respond(200, [{"Key": key.removeprefix("/v1/kv/"), "Value": base64.b64encode(value).decode()}])

    def do_PUT(self):
        key, _, query = self.path.partition("?")
        value = self.rfile.read(int(self.headers["Content-Length"]))
        with LOCK:
            is_written = "cas=0" not in query.split("&") or key not in KEYS
            if is_written:
                KEYS[key] = value
        self.respond(200, is_written)

    def log_message(self, *_words):
        pass


if __name__ == "__main__":
    http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Agent).serve_forever()
