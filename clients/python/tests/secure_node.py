"""A node that requires mutual TLS and authentication. No user may list the members of the cluster."""

import contextlib
import hashlib
import json
import os
import subprocess
from types import SimpleNamespace

from harness.cluster import free_ports

from quorlite.testing import EphemeralNode

PASSWORD = "p@ss:/é"
TOKEN = "5f1c0de5"


@contextlib.contextmanager
def start_secure_node(directory):
    certificates, users = directory / "certs", directory / "users.json"
    subprocess.run([os.environ.get("QUORLITED", "quorlited"), "cert", certificates, "localhost", "app"], check=True)
    users.write_text(
        json.dumps(
            [
                {"username": "ada", "password": PASSWORD, "perms": ["query", "execute"]},
                {
                    "username": "app",
                    "token_hash": hashlib.sha256(TOKEN.encode()).hexdigest(),
                    "perms": ["query", "execute"],
                },
                {"username": "reader", "password": TOKEN, "perms": ["query"]},
            ]
        )
    )
    (port,) = free_ports(1)
    flags = [
        *(f"-http-addr=0.0.0.0:{port}", f"-http-adv-addr=localhost:{port}", f"-auth={users}", "-http-verify-client"),
        *(f"-http-cert={certificates}/localhost.pem", f"-http-key={certificates}/localhost.key"),
        f"-http-ca-cert={certificates}/ca.pem",
    ]
    with EphemeralNode(flags):
        yield SimpleNamespace(directory=directory, port=port, address=f"localhost:{port}")
