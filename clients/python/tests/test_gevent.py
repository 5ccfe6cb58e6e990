"""Checks that the driver lets other greenlets run wherever it waits for the network."""

import pytest
from secure_node import TOKEN
from support import run_python

# The relay is a greenlet of the same process, so the driver makes progress only if it yields whenever it waits: for the
# connection, the TLS handshake, space in the send buffer, and the response.
PROGRAM = """
from gevent import monkey
monkey.patch_all()
import contextlib, faulthandler, socket, sys, gevent, quorlite

faulthandler.dump_traceback_later(60, exit=True)
scheme, port, token = sys.argv[1:]

def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)

def relay(listener):
    while True:
        client, node = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
        gevent.spawn(copy, client, node)
        gevent.spawn(copy, node, client)

listener = socket.create_server(("127.0.0.1", 0))
listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
gevent.spawn(relay, listener)
tls = {"ca_cert": "certs/ca.pem", "client_cert": "certs/app.pem", "client_key": "certs/app.key", "token": token}
url = f"{scheme}://localhost:{listener.getsockname()[1]}"
db = quorlite.connect(url, discover=False, **(tls if scheme == "https" else {}))
print(db.execute("SELECT length(?)", (bytes(8_000_000),)).fetchone())
"""


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_full_socket_yields(secure_node, quorlite_url, scheme):
    port = str(secure_node.port) if scheme == "https" else quorlite_url.rpartition(":")[2]
    assert run_python("-c", PROGRAM, scheme, port, TOKEN, cwd=secure_node.directory) == "(8000000,)\n"
