"""Tests node discovery through etcd, Consul and DNS.

In each round, five nodes start concurrently with the same flags and must form one cluster. One node then restarts,
and all must have the same content. Prints the time until all nodes were ready.

Uses Debian's etcd and dnsmasq. Debian does not package Consul, so harness/consul.py emulates it. The etcd package is
extracted into target/tools, so that its service does not start. dnsmasq-base is installed.
"""

import contextlib
import json
import shutil
import statistics
import subprocess
import sys
import time

import pytest

from harness.cluster import Cluster, check_one_cluster, die_with_parent, free_ports
from harness.tools import TOOLS, install_debian_packages

pytestmark = pytest.mark.discovery


NODES = 5
READY_TIMEOUT_S = 60.0


def etcd_program():
    """Returns the path of etcd, extracted from its Debian package into target/tools."""
    cache = TOOLS / "etcd"
    found = cache / "usr" / "bin" / "etcd"
    if not found.exists():
        cache.mkdir(parents=True, exist_ok=True)
        subprocess.run(["apt-get", "download", "-qq", "etcd-server"], check=True, cwd=cache)
        archive = next(cache.glob("etcd-server_*.deb"))
        subprocess.run(["dpkg", "-x", archive, cache], check=True)
        archive.unlink()
    return found


def dnsmasq_program():
    """Returns the path of dnsmasq, and installs it if necessary."""
    install_debian_packages({"dnsmasq": "dnsmasq-base"})
    return shutil.which("dnsmasq")


@contextlib.contextmanager
def run_server(args, directory):
    """Runs a server for the duration of the `with` block."""
    with open(directory / "server.log", "ab") as log:
        process = subprocess.Popen(
            [str(word) for word in args],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            cwd=directory,
            preexec_fn=die_with_parent,
        )
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def etcd(directory, _nodes):
    """Returns the server's command line and the nodes' flags for discovery through etcd."""
    client, peer = free_ports(2)
    url = f"http://127.0.0.1:{client}"
    args = [
        etcd_program(),
        "--data-dir",
        directory / "etcd",
        "--log-level",
        "error",
        "--listen-client-urls",
        url,
        "--advertise-client-urls",
        url,
        "--listen-peer-urls",
        f"http://127.0.0.1:{peer}",
        "--initial-advertise-peer-urls",
        f"http://127.0.0.1:{peer}",
        "--initial-cluster",
        f"default=http://127.0.0.1:{peer}",
    ]
    config = json.dumps({"endpoints": [f"127.0.0.1:{client}"]})
    return args, ["-disco-mode", "etcd-kv", "-disco-config", config]


def dns(_directory, nodes):
    """Returns the server's command line and the nodes' flags for discovery through DNS SRV records."""
    port = free_ports(1)[0]
    records = [f"--srv-host=_raft._tcp.nodes.test,here.test,{node.raft_port}" for node in nodes]
    args = [
        dnsmasq_program(),
        "--keep-in-foreground",
        "--no-resolv",
        "--no-hosts",
        "--conf-file=/dev/null",
        "--user=root",
        "--pid-file=",
        "--listen-address=127.0.0.1",
        "--bind-interfaces",
        f"--port={port}",
        "--address=/here.test/127.0.0.1",
        *records,
    ]
    config = json.dumps({"name": "nodes.test", "service": "raft", "server": f"127.0.0.1:{port}"})
    return args, ["-disco-mode", "dns-srv", "-disco-config", config, "-bootstrap-expect", str(NODES)]


def consul(_directory, _nodes):
    """Returns the server's command line and the nodes' flags for discovery through Consul."""
    port = free_ports(1)[0]
    args = [sys.executable, "-m", "harness.consul", port]
    return args, ["-disco-mode", "consul-kv", "-disco-config", json.dumps({"address": f"127.0.0.1:{port}"})]


def form_cluster(mechanism, quorlited):
    """Runs one round and returns the time until all nodes were ready."""
    with Cluster(NODES, quorlited) as cluster:
        server, flags = mechanism(cluster.directory, cluster.nodes)
        with run_server(server, cluster.directory) as process:
            for node in cluster.nodes:
                node.flags = flags
            began = time.monotonic()
            cluster.start(READY_TIMEOUT_S)
            took = time.monotonic() - began
            assert process.poll() is None, (
                f"{server[0]} exited: {(cluster.directory / 'server.log').read_text()[-300:]}"
            )
            cluster.leader().execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(7)")
            restarted = cluster.followers()[0]
            restarted.kill()
            restarted.start()
            check_one_cluster(cluster.nodes)
            cluster.check_equal()
    return took


@pytest.mark.parametrize("mechanism", [etcd, consul, dns])
def test_nodes_form_one_cluster(quorlited, scale, mechanism):
    times = [form_cluster(mechanism, quorlited) for _ in range(scale(10, short=1))]
    print(f"ready after {statistics.median(times):.1f} s (median), {max(times):.1f} s at worst")
