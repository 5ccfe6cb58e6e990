"""Runs real quorlited processes for the system tests in tests/.

Allocates ports and data directories, starts and stops nodes, and provides the requests that most tests need. It only
signals processes that it started, by process ID. Expectations belong in the tests.

Uses only the Python standard library.
"""

import base64
import ctypes
import hashlib
import http.client
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[2]

# Below the kernel's ephemeral port range, so that no outgoing connection takes the port of a killed node before the
# node restarts.
PORTS = range(20000, 32000)
# Each port is handed out once before any is reused, because a port looks free until its node has started.
CANDIDATE_PORTS = itertools.cycle(random.sample(PORTS, len(PORTS)))

POLL_S = 0.02
POLL_S_MAX = 0.25
PR_SET_PDEATHSIG = 1

# Name and password of a user with all permissions, for clusters with authentication.
USER = ("ada", "s3cret")

# A bearer token with all permissions.
TOKEN = "5f1c0de5"
LIBC = ctypes.CDLL(None, use_errno=True)

# What a node logs when it finds that its data is corrupt or differs.
ALARM_MESSAGES = (
    "has another result on this node than on the leader",
    "had the leader's result only on a new connection",
    "database page failed its checksum",
    "page checksum is missing or invalid",
)


class Failed(AssertionError):
    """A test failed or could not run."""


class Violation(Failed):
    """The cluster violated a guarantee: an acknowledged write is missing, a write was applied twice, or replicas
    diverged.
    """


def check(condition, message, kind=Failed):
    """Raises `kind` with `message` unless `condition` is true."""
    __tracebackhide__ = True
    if not condition:
        raise kind(message)


def output(*args, cwd=ROOT):
    """Runs a program, by default in the repository root, and returns its stdout. Fails on a nonzero exit code."""
    done = subprocess.run([str(word) for word in args], capture_output=True, text=True, cwd=cwd)
    check(
        done.returncode == 0, f"{' '.join(map(str, args[:3]))} … exited with {done.returncode}: {done.stderr.strip()}"
    )
    return done.stdout.strip()


def wait_for(condition, what, timeout_s=30.0, poll_s=POLL_S):
    """Polls `condition` until it returns a truthy value, and returns that value. Backs off during a long wait."""
    started = time.monotonic()
    deadline = started + timeout_s
    while True:
        value = condition()
        if value:
            return value
        check(time.monotonic() < deadline, f"timed out after {timeout_s:.0f} s waiting for {what}")
        time.sleep(max(poll_s, min((time.monotonic() - started) / 50, POLL_S_MAX)))


def free_ports(count):
    """Returns `count` unused TCP ports."""
    found = []
    for port in itertools.islice(CANDIDATE_PORTS, len(PORTS)):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        found.append(port)
        if len(found) == count:
            return found
    raise Failed("no free ports")


def make_certificates(binary, directory):
    """Generates a CA and a certificate for localhost in `directory`."""
    subprocess.run([str(binary), "cert", str(directory), "localhost"], check=True, stdout=subprocess.DEVNULL)


def die_with_parent():
    """Makes the kernel kill the child process when the test exits, so that no node is orphaned. Use as `preexec_fn`."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def format_request(method, path, body=b"", headers=None):
    """Returns the bytes of a request, for tests that control the socket, e.g. to send a request one byte at a time.
    Other tests use `Connection`."""
    length = {"Content-Length": len(body)} if body else {}
    lines = "".join(
        f"{name}: {value}\r\n" for name, value in {"Host": "localhost", **length, **(headers or {})}.items()
    )
    return f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode() + body


class Response:
    """Status, headers and body of an HTTP response."""

    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers
        self.body = body

    def json(self):
        return json.loads(self.body)

    @property
    def has_outcome_in_body(self):
        """Whether the body is a regular result, as it also is for a write that lacks disk space or memory."""
        return self.status == 200 or (self.status == 507 and self.body.startswith(b"{"))

    @property
    def error(self):
        """The first error in a data endpoint's response, or None if the request succeeded."""
        if not self.has_outcome_in_body:
            return f"{self.status} {self.body.decode(errors='replace').strip()}"
        body = self.json()
        if body.get("error"):
            return body["error"]
        return next((result["error"] for result in body["results"] if result.get("error")), None)


class Connection:
    """A keep-alive HTTP connection to a node. Not thread-safe.

    Uses TLS if `ca` names a CA certificate, and basic authentication if `user` is a (name, password) pair.
    """

    def __init__(self, port, timeout_s=30.0, ca=None, user=None, host="127.0.0.1"):
        credentials = base64.b64encode(":".join(user).encode()).decode() if user else None
        self.headers = {"Authorization": f"Basic {credentials}"} if user else {}
        if ca is None:
            self.http = http.client.HTTPConnection(host, port, timeout=timeout_s)
        else:
            context = ssl.create_default_context(cafile=ca)
            self.http = http.client.HTTPSConnection(host, port, timeout=timeout_s, context=context)

    def connect(self):
        """Connects without sending a request, so a failure here means that the request was certainly not executed."""
        self.http.connect()
        self.http.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    @property
    def is_connected(self):
        return self.http.sock is not None

    def request(self, method, path, body=None, headers=None):
        """Sends one request. Raises OSError or HTTPException if the response is missing or incomplete."""
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
        try:
            if self.http.sock is None:
                self.connect()
            self.http.request(method, path, body, {**self.headers, **(headers or {})})
            response = self.http.getresponse()
            return Response(response.status, response.headers, response.read())
        except (OSError, http.client.HTTPException):
            self.http.close()
            raise

    def close(self):
        self.http.close()


class Node:
    """One quorlited process with its directory and ports."""

    def __init__(self, name, directory, binary, ports, flags=(), env=None):
        self.name = name
        self.directory = pathlib.Path(directory)
        self.data = self.directory / "data"
        self.binary = str(binary)
        self.http_port, self.raft_port = ports
        self.flags = list(flags)
        self.env = dict(env or {})
        self.host = "127.0.0.1"
        self.ca = None
        self.user = None
        self.process = None
        self.directory.mkdir(parents=True, exist_ok=True)
        self.log = self.directory / "stderr.log"

    @property
    def raft_addr(self):
        return f"127.0.0.1:{self.raft_port}"

    def start(self, extra=()):
        """Starts the process without waiting for it to become ready."""
        return self.launch(
            [
                self.binary,
                "-node-id",
                self.name,
                "-http-addr",
                f"127.0.0.1:{self.http_port}",
                "-raft-addr",
                self.raft_addr,
                *map(str, self.flags),
                *extra,
                str(self.data),
            ]
        )

    def launch(self, args):
        """Starts the process with the given command line."""
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                args,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env={**os.environ, **self.env},
                preexec_fn=die_with_parent,
            )
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """Sends SIGKILL and waits for the process to exit."""
        if self.is_running():
            self.process.send_signal(signal.SIGKILL)
        if self.process is not None:
            self.process.wait()

    def terminate(self, timeout_s=30.0):
        """Sends SIGTERM and returns the exit code."""
        self.process.terminate()
        return self.process.wait(timeout_s)

    def connection(self, timeout_s=30.0):
        """Returns a connection to the HTTP port, with this node's TLS and authentication settings."""
        return Connection(self.http_port, timeout_s, self.ca, self.user, self.host)

    def request(self, method, path, body=None, headers=None, timeout_s=30.0):
        """Sends one request on a new connection."""
        connection = self.connection(timeout_s)
        try:
            return connection.request(method, path, body, headers)
        finally:
            connection.close()

    def try_get(self, path, timeout_s=2.0):
        """Returns the response to a GET request, or None if the node is unreachable."""
        try:
            return self.request("GET", path, timeout_s=timeout_s)
        except (OSError, http.client.HTTPException):
            return None

    def is_ready(self):
        response = self.try_get("/readyz")
        return response is not None and response.status == 200

    def wait_ready(self, timeout_s=30.0):
        def is_ready_or_fail():
            check(self.is_running(), f"{self.name} exited with {self.process.poll()}: {self.log_tail()}")
            return self.is_ready()

        wait_for(is_ready_or_fail, f"/readyz of {self.name}", timeout_s)

    def log_tail(self, lines=2):
        text = self.log.read_text(errors="replace") if self.log.exists() else ""
        return " | ".join(text.splitlines()[-lines:])

    def execute(self, *statements, query="", timeout_s=30.0):
        """Sends statements to /db/execute and returns their results. Fails on any error."""
        response = self.request("POST", f"/db/execute{query}", list(statements), timeout_s=timeout_s)
        check(response.error is None, f"execute on {self.name}: {response.error}")
        return response.json()["results"]

    def query(self, sql, level="none", timeout_s=60.0):
        """Runs a SELECT and returns its rows."""
        q = urllib.parse.quote(sql)
        response = self.request("GET", f"/db/query?level={level}&q={q}", timeout_s=timeout_s)
        check(response.error is None, f"query on {self.name}: {response.error}")
        return response.json()["results"][0].get("values", [])

    def status(self, key):
        """Returns the subtree of /status at `key`, or None if the node is unreachable."""
        response = self.try_get(f"/status?key={key}")
        return response.json() if response is not None and response.status == 200 else None

    def applied(self):
        """Returns the node's applied index, or None if the node is unreachable."""
        value = self.status("store.raft.applied_index")
        return value if isinstance(value, int) else None

    def resident_kib(self, field="VmRSS"):
        """Returns the resident set size of the process. The field "RssAnon" excludes the pages of the binary."""
        for line in pathlib.Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith(f"{field}:"):
                return int(line.split()[1])
        raise Failed(f"could not read {field} of {self.name}")

    def content_hash(self):
        """Returns (log index, content hash) from /quorlite/hash."""
        response = self.request("GET", "/quorlite/hash", timeout_s=120.0)
        check(response.status == 200, f"hash on {self.name}: {response.status} {response.body[:200]!r}")
        body = response.json()
        return body["index"], body["hash"]


class MemoryCgroups:
    """One memory cgroup (v1 or v2) per node. Creates none if this machine does not allow it."""

    def __init__(self, megabytes):
        self.bytes = megabytes << 20
        self.created = []

    def assign(self, node):
        """Makes the node start in its own cgroup."""
        for root, file in (("/sys/fs/cgroup/memory", "memory.limit_in_bytes"), ("/sys/fs/cgroup", "memory.max")):
            group = pathlib.Path(root) / f"quorlite-{node.http_port}"
            try:
                group.mkdir()
                self.created.append(group)
                (group / file).write_text(str(self.bytes))
            except OSError:
                continue
            launch = node.launch
            enter = f'echo $$ > {group}/cgroup.procs && exec "$@"'
            node.launch = lambda args: launch(["sh", "-c", enter, "sh", *args])
            return

    def remove(self):
        for group in self.created:
            try:
                group.rmdir()
            except OSError:
                pass
        self.created = []


def check_one_cluster(nodes, timeout_s=60.0):
    """Waits until all nodes are ready and list each other as members. Returns their common cluster ID."""
    for node in nodes:
        node.wait_ready(timeout_s)
    for node in nodes:
        wait_for(
            lambda: len(node.status("store.nodes") or []) == len(nodes),
            f"{len(nodes)} members on {node.name}",
            timeout_s,
        )
    ids = {node.status("store.cluster_id") for node in nodes}
    check(len(ids) == 1, f"expected one cluster, found {len(ids)}: {ids}")
    return ids.pop()


class Cluster:
    """Several nodes in one temporary directory. As a context manager, kills the nodes and removes the directory on
    exit.
    """

    # Under pytest, its temporary directory. The files of a cluster remain there after a failure.
    scratch_dir = None

    def __init__(self, size, binary, flags=(), env_for_node=None, directory=None):
        self.directory = pathlib.Path(directory or tempfile.mkdtemp(prefix="quorlite-test-", dir=Cluster.scratch_dir))
        self.binary = pathlib.Path(binary).resolve()
        check(self.binary.exists(), f"{self.binary} does not exist")
        # Set by a test that tampers with the data of a node.
        self.expects_alarms = False
        ports = free_ports(2 * size)
        names = [f"n{i + 1}" for i in range(size)]
        pairs = [(ports[2 * i], ports[2 * i + 1]) for i in range(size)]
        bootstrap_flags = []
        if size > 1:
            join = ",".join(f"127.0.0.1:{raft}" for _, raft in pairs)
            bootstrap_flags = ["-bootstrap-expect", str(size), "-join", join]
        self.nodes = [
            Node(
                name,
                self.directory / name,
                self.binary,
                pair,
                [*flags, *bootstrap_flags],
                env_for_node(name) if env_for_node else None,
            )
            for name, pair in zip(names, pairs)
        ]

    def use_tls(self, certificates):
        """Enables TLS on both ports of all nodes. `certificates` is a directory filled by `make_certificates`."""
        pair = [certificates / "localhost.pem", certificates / "localhost.key"]
        for node in self.nodes:
            node.ca = certificates / "ca.pem"
            node.flags += [
                "-http-cert",
                pair[0],
                "-http-key",
                pair[1],
                "-node-cert",
                pair[0],
                "-node-key",
                pair[1],
                "-node-ca-cert",
                node.ca,
                "-node-verify-client",
            ]

    def use_users(self):
        """Enables authentication, which accepts only `USER` and `TOKEN`."""
        name, password = USER
        users = self.directory / "users.json"
        token_hash = hashlib.sha256(TOKEN.encode()).hexdigest()
        users.write_text(
            json.dumps(
                [
                    {"username": name, "password": password, "perms": ["all"]},
                    {"username": "program", "token_hash": token_hash, "perms": ["all"]},
                ]
            )
        )
        for node in self.nodes:
            node.user = USER
            node.flags += ["-auth", users, "-join-as", name]

    def use_tls_and_users(self):
        """Enables TLS on both ports, mutual TLS between nodes, and authentication."""
        certificates = self.directory / "certificates"
        make_certificates(self.binary, certificates)
        self.use_tls(certificates)
        self.use_users()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        self.kill_all()
        if kind is None:
            self.check_no_alarm()
        if kind is None or not Cluster.scratch_dir:
            shutil.rmtree(self.directory, ignore_errors=True)
        return False

    def start(self, timeout_s=30.0):
        """Starts all nodes and waits until each is ready."""
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            node.wait_ready(timeout_s)
        return self

    def kill_all(self):
        """Sends SIGKILL to all nodes before waiting for any, so that they crash as close together as possible."""
        for node in self.nodes:
            if node.is_running():
                node.process.send_signal(signal.SIGKILL)
        for node in self.nodes:
            node.kill()

    def check_no_alarm(self):
        """Fails if a node has found that its data is corrupt or differs, even if it has been repaired."""
        for node in self.nodes:
            log = node.log.read_text(errors="replace") if node.log.exists() else ""
            for alarm in ALARM_MESSAGES:
                check(self.expects_alarms or alarm not in log, f"{node.name} logged: {alarm}", Violation)

    def running(self):
        return [node for node in self.nodes if node.is_running()]

    def leader(self, timeout_s=30.0):
        """Waits until a running node reports that it is the leader, and returns that node."""

        def find():
            for node in self.running():
                if node.status("store.raft.state") == "Leader":
                    return node
            return None

        try:
            return wait_for(find, "leader", timeout_s)
        except Failed as error:
            states = [
                f"{node.name} ({'running' if node.is_running() else 'stopped'}): {node.log_tail(5)}"
                for node in self.nodes
            ]
            raise Failed("\n".join([str(error), *states])) from error

    def followers(self):
        leader = self.leader()
        return [node for node in self.running() if node is not leader]

    def wait_converged(self, timeout_s=60.0):
        """Waits until all running nodes report the same applied index in two consecutive polls, and returns that index."""
        before = None

        def common_index():
            nonlocal before
            now = {node.applied() for node in self.running()}
            same = now == before and len(now) == 1 and None not in now
            before = now
            return now.copy().pop() if same else None

        return wait_for(common_index, "a common applied index", timeout_s, poll_s=0.1)

    def check_equal(self):
        """Fails unless all running nodes have the same content. Returns a description of the hash that was compared."""

        def hashes_at_one_index():
            # An election or a periodic verification can append an entry between two requests.
            self.wait_converged()
            hashes = [node.content_hash() for node in self.running()]
            return hashes if len({index for index, _ in hashes}) == 1 else None

        hashes = wait_for(hashes_at_one_index, "content hashes at a common index", 120.0)
        check(len(set(hashes)) == 1, f"content hashes differ: {hashes}", Violation)
        return f"content hash {hashes[0][1]} at {hashes[0][0]}"


def run_program(name, main):
    """Runs the main function of a script, and prints PASS or FAIL. Exits with code 1 on failure."""
    try:
        main()
    except Failed as error:
        print(f"FAIL {name}: {error}", flush=True)
        raise SystemExit(1) from None
    print(f"PASS {name}", flush=True)
