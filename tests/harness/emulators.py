"""Runs the third-party object storage emulators for the tests in tests/backup."""

import http.client
import subprocess

from harness.cluster import die_with_parent, free_ports, wait_for

BUCKET = "nightly"


def s3_config(server, path):
    return {
        "endpoint": f"http://127.0.0.1:{server.port}",
        "force_path_style": True,
        "region": "us-east-1",
        "bucket": BUCKET,
        "path": path,
        "access_key_id": "key",
        "secret_access_key": "secret",
    }


class Server:
    """An object storage emulator on a free port."""

    def __init__(self, args, log):
        self.port = free_ports(1)[0]
        args = [str(word).replace("PORT", str(self.port)) for word in args]
        self.process = subprocess.Popen(
            args, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent
        )

    def __enter__(self):
        wait_for(self.is_responding, "bucket server")
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def is_responding(self):
        try:
            return self.request("GET", "/") > 0
        except OSError:
            return False

    def request(self, method, path, body=None, headers=None):
        """Sends a request and returns its status."""
        return self.fetch(method, path, body, headers)[0]

    def fetch(self, method, path, body=None, headers=None):
        """Sends a request and returns its status and body."""
        response, content = self.exchange(method, path, body, headers)
        return response.status, content

    def head(self, path, headers=None):
        """Returns the headers of the response to a HEAD request."""
        return self.exchange("HEAD", path, None, headers)[0].headers

    def exchange(self, method, path, body, headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response, response.read()
        finally:
            connection.close()
