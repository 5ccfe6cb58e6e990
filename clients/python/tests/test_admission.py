"""A discovered address is checked again if another program may have taken it over."""

import math
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

import pytest
from harness.cluster import wait_for

from quorlite._nodes import Node
from quorlite._settings import Address


class Stranger(BaseHTTPRequestHandler):
    """Records each request, and responds without a cluster ID after the driver has sent a health check."""

    def do_GET(self):
        self.server.requests.append((self.path, self.headers["Authorization"]))
        wait_for(lambda: len(self.server.requests) > 1, "a health check")
        self.send_error(404)

    def do_POST(self):
        self.do_GET()


@pytest.mark.parametrize("sign", ["idle time", "closed connection"])
def test_reused_address_receives_no_sql_or_credentials(connect, quorlite_url, sign):
    # A search in the background would replace the leader that this test selects.
    db = connect(token="secret", autocommit=True, discover=False)
    client = db._session._client
    with urlopen(f"{quorlite_url}/version") as response:
        client.pool.cluster_id = response.headers["X-Quorlite-Cluster-Id"].encode()
    node = client.pool.leader = Node(client.pool.listed[0].address, is_listed=False)
    db.execute("SELECT 1").fetchall()
    assert client.pool.is_admitted(node)

    with ThreadingHTTPServer(("127.0.0.1", 0), Stranger) as stranger:
        stranger.requests = []
        threading.Thread(target=stranger.serve_forever, daemon=True).start()
        node.address = Address(*stranger.server_address)
        client.pool.leader = node
        if sign == "idle time":
            client._http.close()
            node.responded_at = -math.inf
        else:
            client._http._idle[node].channel.socket.shutdown(socket.SHUT_RDWR)
        try:
            assert db.execute("SELECT 1").fetchall() == [(1,)]
        finally:
            stranger.shutdown()
    assert set(stranger.requests) == {("/version", None), ("/readyz", None)}
