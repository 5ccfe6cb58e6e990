"""A receiver for change data capture."""

import http.server
import json
import threading


class Webhook(http.server.ThreadingHTTPServer):
    """A CDC endpoint that records `summarize(event)` for each event, and all gaps. It starts offline."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            is_accepted = self.server.is_online
            if is_accepted:
                self.server.record(json.loads(body)["payload"])
            self.send_response(200 if is_accepted else 503)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self, summarize):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.summarize = summarize
        self.is_online, self.events, self.gaps = False, set(), []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def record(self, messages):
        for message in messages:
            if "gap" in message:
                self.gaps.append(message["gap"])
            self.events.update(map(self.summarize, message.get("events", [])))

    def handle_error(self, *_):
        """Ignores the requests that a node's failure has interrupted."""
