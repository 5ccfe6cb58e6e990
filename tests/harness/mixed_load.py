"""Clients that together ask a node for far more memory than it has. Used by tests/robustness/test_overload.py.

Each client is a function that performs one operation and returns whether the node served it. A rejection must be a
clear error: anything else raises `Failed`, and a broken connection raises OSError.
"""

import base64
import collections
import json
import os
import re
import socket
import struct
import time

from harness.cluster import check, format_request

TIMEOUT_S = 120
SCHEMA = [
    "CREATE TABLE photo(id INTEGER PRIMARY KEY, data BLOB)",
    "CREATE TABLE note(id INTEGER PRIMARY KEY, text TEXT)",
    "CREATE TABLE counter(n)",
    "INSERT INTO counter VALUES(0)",
    "WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 20000) INSERT INTO note SELECT x, hex(randomblob(100)) FROM c",
]
PHOTOS = 8

# How often each error message was received, for the report.
REJECTIONS = collections.Counter()


def random_size(rng, limit):
    """Returns a size up to 1/25 of the memory limit, so that the largest values exceed what the node accepts."""
    return int(limit / 25 / 2 ** rng.uniform(0, 6))


def is_served(response):
    """Returns whether the request succeeded, and checks that a failure is one that overload explains."""
    check(response.status in (200, 409, 413, 503, 507), f"unexpected status {response.status}: {response.body[:200]!r}")
    text = response.body[:300] + response.body[300:][-500:]
    return (response.status == 200 and b'"error"' not in text) or record_rejection(text)


def record_rejection(text):
    """Counts the error message at the end of `text`, without its numbers, and returns False."""
    message = text.rpartition(b"\r\n\r\n")[2].rpartition(b'"error":')[2][:110].decode(errors="replace").strip()
    REJECTIONS[re.sub(r"\d+", "N", message)] += 1
    return False


def format_post(path, body):
    return format_request("POST", path, json.dumps(body).encode())


def upload(node, rng, limit):
    size = random_size(rng, limit)
    value = b"x'%s'" % (b"5a" * size) if rng.random() < 0.5 else b"z" * size
    body = b'[["REPLACE INTO photo VALUES(?, ?)", %d, "%s"]]' % (rng.randrange(PHOTOS), value)
    return is_served(
        node.request("POST", rng.choice(["/db/execute"] * 3 + ["/db/execute?queue"]), body, timeout_s=TIMEOUT_S)
    )


def large_read(node, rng, limit):
    sql = rng.choice(
        [
            f"SELECT data FROM photo WHERE id = {rng.randrange(PHOTOS)}",
            f"SELECT length(hex(zeroblob({4 * random_size(rng, limit)})))",
            "SELECT * FROM note ORDER BY text",
        ]
    )
    return is_served(
        node.request("POST", f"/db/query?level={rng.choice(['none', 'weak'])}", [sql], timeout_s=TIMEOUT_S)
    )


def stalled_read(node, rng, limit):
    """Requests a large result, and disconnects after reading only its status."""
    with socket.create_connection((node.host, node.http_port), TIMEOUT_S) as stream:
        stream.sendall(format_post("/db/query", [f"SELECT zeroblob({random_size(rng, limit)}) FROM photo"]))
        status = stream.recv(12)
        time.sleep(rng.uniform(0, 2))
    return status.endswith(b"200")


def transaction(node, rng, limit):
    mode = rng.choice(["read", "concurrent"])
    began = node.request("POST", "/db/transaction", {"mode": mode}, timeout_s=TIMEOUT_S)
    if not is_served(began):
        return False
    within = {"X-Quorlite-Transaction": began.json()["transaction"]}
    sql = (
        "SELECT length(?), sum(length(text)) FROM note" if mode == "read" else f"REPLACE INTO photo VALUES({PHOTOS}, ?)"
    )
    body = [[sql, "t" * (random_size(rng, limit) // 4)]]
    is_ok = all(is_served(node.request("POST", "/db/request", body, within, TIMEOUT_S)) for _ in range(2))
    time.sleep(rng.uniform(0, 1))
    end = "commit" if is_ok else "rollback"
    return is_served(node.request("POST", f"/db/transaction/{end}", b"", within, TIMEOUT_S)) and is_ok


def subscription(node, rng, limit):
    sql = f"SELECT id, text, (SELECT n FROM counter) * (id = 1), length(?) FROM note LIMIT {rng.randrange(1, 5000)}"
    with socket.create_connection((node.host, node.http_port), TIMEOUT_S) as stream:
        stream.sendall(format_post("/db/subscribe?timeout=5s", [[sql, "s" * (random_size(rng, limit) // 8)]]))
        start = stream.recv(4096)
        time.sleep(rng.uniform(0, 3))
    return b"chunked" in start or record_rejection(start)


def websocket(node, rng, limit):
    """Sends large statements on several streams of a WebSocket, and waits for the first result."""

    def send(message):
        text = json.dumps(message).encode()
        length = (
            struct.pack("!BB", 0x81, 0x80 | len(text))
            if len(text) < 126
            else struct.pack("!BBQ", 0x81, 0xFF, len(text))
        )
        # With a mask of zeros, the payload needs no masking.
        stream.sendall(length + bytes(4) + text)

    with socket.create_connection((node.host, node.http_port), TIMEOUT_S) as stream:
        upgrade = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": 13,
            "Sec-WebSocket-Protocol": "hrana2",
            "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
        }
        stream.sendall(format_request("GET", "/", headers=upgrade))
        check(b" 101 " in stream.recv(4096), "the WebSocket upgrade failed")
        received = b""
        try:
            send({"type": "hello"})
            for number in range(3):
                argument = {"type": "text", "value": "w" * (random_size(rng, limit) // 2)}
                send({"type": "request", "request_id": 0, "request": {"type": "open_stream", "stream_id": number}})
                execute = {
                    "type": "execute",
                    "stream_id": number,
                    "stmt": {"sql": "SELECT ? AS echo", "args": [argument]},
                }
                send({"type": "request", "request_id": 1, "request": execute})
            while b'"request_id":1' not in received and (data := stream.recv(65536)):
                received += data
        except ConnectionError:
            # The node closes a WebSocket whose message does not fit in memory.
            return False
        time.sleep(rng.uniform(0, 1))
    return b'"echo"' in received


def small_write(node, rng, limit):
    time.sleep(0.05)
    return is_served(node.request("POST", "/db/execute", ["UPDATE counter SET n = n + 1"], timeout_s=TIMEOUT_S))


# Each client, and how many of it run concurrently.
CLIENTS = {upload: 16, large_read: 8, stalled_read: 8, transaction: 8, subscription: 8, websocket: 6, small_write: 2}
