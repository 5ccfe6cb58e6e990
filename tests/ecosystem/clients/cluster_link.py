"""Gives Python client programs the node addresses and a way to kill the leader."""

import os

# http or https.
SCHEME = os.environ.get("QUORLITE_SCHEME", "http")

# User name and password. Both are None if authentication is disabled.
USER, PASSWORD = os.environ["QUORLITE_USER"].split(":") if "QUORLITE_USER" in os.environ else (None, None)

# The bearer token. Empty if authentication is disabled.
TOKEN = os.environ.get("QUORLITE_TOKEN", "")


def single_node():
    """Returns `host:port` of the single node's HTTP API."""
    return os.environ["QUORLITE_ONE"]


def three():
    """Returns `host:port` of each node in the three-node cluster, with the leader first."""
    return os.environ["QUORLITE_THREE"].split(",")


def kill_leader():
    """Makes the runner kill the leader with SIGKILL. Returns when the other two nodes have elected a new one."""
    print("kill leader", flush=True)
    response = input()
    assert response == "killed", response


def split(address):
    host, port = address.rsplit(":", 1)
    return host, int(port)
