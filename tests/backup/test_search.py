"""Checks that a small node searches a day of the log archive quickly, and with few requests.

The archive has the shape that one write per second leaves: a segment for every five minutes, and one for each write since
the last compaction. To build it in less than a day, a relay in front of the S3 emulator holds each upload until the writes
of the next segment are complete. The relay then adds LATENCY_S to every request, and `backup search` must find the
oldest write on a node with 256 MB of memory.
"""

import email.utils
import json
import queue
import re
import threading
import time

import pytest

from harness.cluster import output
from harness.emulators import s3_config
from harness.relay import Relay, format_response, read_request

pytestmark = pytest.mark.backup


LATENCY_S = 0.03
SEARCH_MAX_S = 30.0
REQUESTS_MAX = 1000
WRITES_PER_SEGMENT = 300
SEGMENTS_PER_HOUR = 12
TIMEOUT_S = 60.0
# The name of a segment starts with its last and its first index.
SEGMENT_PATH = re.compile(r"/log/(\d+)-(\d+)-")


class SlowBucket:
    """Counts and delays the requests to a bucket, and controls when the upload of a segment ends."""

    def __init__(self, s3):
        self.s3 = s3
        self.latency_s = 0.0
        self.requests = []
        self.last_index = 0
        # An event for each upload that is waiting.
        self.uploads = queue.Queue()

    def serve(self, _relay, sock):
        with sock.makefile("rb") as stream:
            while request := read_request(stream):
                status, headers, body = self.respond(request)
                kept = {
                    "Content-Length": headers.get("Content-Length", len(body)),
                    "ETag": headers.get("ETag", '"0"'),
                    "Last-Modified": headers.get("Last-Modified", email.utils.formatdate(usegmt=True)),
                }
                sock.sendall(format_response(status, kept, body))

    def respond(self, request):
        self.requests.append(request.method)
        segment = SEGMENT_PATH.search(request.path) if request.method == "PUT" else None
        # The segments already have their final size, so discard a compaction, and keep its originals.
        if request.method in ("DELETE", "POST"):
            return 403, {}, b""
        if segment and int(segment[2]) <= self.last_index:
            return 200, {}, b""
        if segment:
            self.last_index = int(segment[1])
            release = threading.Event()
            self.uploads.put(release)
            release.wait()
        time.sleep(self.latency_s)
        response, body = self.s3.exchange(request.method, request.path, request.body, dict(request.headers))
        return response.status, response.headers, body


@pytest.fixture
def bucket(s3):
    return SlowBucket(s3)


@pytest.fixture
def relay(bucket):
    with Relay(handler=bucket.serve) as relay:
        yield relay


def fill_archive(node, bucket, segment_sizes):
    connection = node.connection()
    node.execute("CREATE TABLE reading(sensor, value)")
    for size in segment_sizes:
        upload = bucket.uploads.get(timeout=TIMEOUT_S)
        for value in range(size):
            statement = ["INSERT INTO reading VALUES(?, ?)", "outdoor temperature", value]
            error = connection.request("POST", "/db/execute", [statement]).error
            assert error is None, f"write: {error}"
        upload.set()
    bucket.uploads.get(timeout=TIMEOUT_S).set()


def test_search_of_a_day(make_cluster, shell, bucket, relay, tmp_path, scale):
    config = tmp_path / "backup.json"
    options = {"type": "s3", "interval": "24h", "continuous": True, "delay": "10ms", "sub": s3_config(relay, "db.gz")}
    config.write_text(json.dumps(options))
    sizes = [WRITES_PER_SEGMENT] * scale(24 * SEGMENTS_PER_HOUR, short=2) + [1] * (WRITES_PER_SEGMENT - 1)
    cluster = make_cluster(1, flags=["-auto-backup", config, "-memory-limit=256MB"])
    (node,) = cluster.start().nodes
    fill_archive(node, bucket, sizes)
    bucket.latency_s = LATENCY_S
    bucket.requests.clear()
    began = time.monotonic()
    found = output(shell, "backup", "search", "CREATE", "--since", "1d ago", "--port", node.http_port)
    took, requests = time.monotonic() - began, len(bucket.requests)
    peak_mb = node.resident_kib("VmHWM") // 1024
    print(f"searched {sum(sizes)} writes in {took:.1f} s with {requests} requests; peak memory {peak_mb} MB")
    assert "CREATE TABLE reading" in found, f"the search printed {found!r}"
    assert requests >= len(sizes), f"the search read fewer than {len(sizes)} segments, so the test is inconclusive"
    assert took <= SEARCH_MAX_S
    assert requests <= REQUESTS_MAX
