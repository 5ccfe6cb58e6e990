"""A webhook for `quorlited -cdc-config http://localhost:8080/ingest` that prints each request's body."""

import http.server


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["content-length"])).decode(), flush=True)
        # Respond only after processing the changes, because status 200 ends the retries.
        self.send_response(200)
        self.end_headers()


http.server.HTTPServer(("127.0.0.1", 8080), Webhook).serve_forever()
