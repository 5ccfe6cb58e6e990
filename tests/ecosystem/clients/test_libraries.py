"""Unmodified, published rqlite and libSQL client libraries work against real nodes, also during a failover.

Each client gets its own single node and three-node cluster. Its test program, in the directory with its name, reads
their addresses from QUORLITE_ONE and QUORLITE_THREE (leader first) and exits with 0 on success. To trigger a failover,
it prints `kill leader`. The test then kills the leader with SIGKILL and responds with `killed` once there is a new
leader.

With TLS and authentication, QUORLITE_SCHEME is https, QUORLITE_USER contains the user name and password, and
QUORLITE_TOKEN contains a bearer token.
"""

import concurrent.futures
import functools
import os
import pathlib
import subprocess
import threading

import pytest

import installers
from checklist import IDLE_S, ClientError, Connection, run_checklist
from failover import Client, run_failover_test
from harness.cluster import TOKEN, USER, check, make_certificates

HERE = pathlib.Path(__file__).resolve().parent
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "quorlite-clients"
PROGRAM_TIMEOUT_S = 600

# Maps each client to its installer.
CLIENTS = {
    "pyrqlite": installers.python,
    "sqlalchemy-rqlite": installers.python,
    "rqdb": installers.python,
    "rqlite-js": installers.javascript,
    "rqlite-rs": installers.rust,
    "gorqlite": installers.go,
    "libsql-js": installers.javascript,
    "drizzle": installers.javascript,
    "kysely": installers.javascript,
    "prisma": installers.javascript,
    "libsql-python": installers.python,
    "libsql-go": installers.go,
    "libsql-java": installers.java,
    "libsql-rs": installers.rust,
    "payload": installers.javascript,
    "astro": installers.javascript,
    "alembic": installers.python,
}

# The connection types with which each libSQL client runs the checklist.
CONNECTIONS = {
    "libsql-js": ["http", "websocket", "libsql", "serverless"],
    "drizzle": ["drizzle"],
    "kysely": ["kysely"],
    "prisma": ["prisma"],
    "libsql-python": ["libsql", "turso_serverless", "sqlalchemy", "libsql_client", "libsql_client_http"],
    "libsql-go": ["http", "websocket"],
    "libsql-java": ["jdbc"],
    "libsql-rs": ["http"],
}

# The connection types that only `failover.py` uses. They run no transactions.
FAILOVER_CONNECTIONS = {
    "pyrqlite": "pyrqlite",
    "sqlalchemy-rqlite": "sqlalchemy",
    "rqdb": "rqdb",
    "rqlite-js": "http",
    "rqlite-rs": "http",
    "gorqlite": "http",
    "libsql-python": "libsql_autocommit",
}

# The connection types with which each rqlite client writes to a full disk.
FULL_DISK_CONNECTIONS = [
    ("pyrqlite", "pyrqlite"),
    ("pyrqlite", "executemany"),
    ("sqlalchemy-rqlite", "sqlalchemy"),
    ("rqdb", "rqdb"),
    ("rqlite-js", "http"),
    ("rqlite-rs", "http"),
    ("gorqlite", "http"),
]

# The connection types of libsql-python that wrap each write in a transaction.
IMPLICIT_TRANSACTIONS = {"libsql", "turso_serverless", "sqlalchemy"}

WEBSOCKETS = {"websocket", "libsql_client"}

# Connection types that do not support transactions.
WITHOUT_TRANSACTIONS = {"libsql_client_http", "jdbc"}

# Clients that run only the checklist.
CHECKLIST_ONLY = {"libsql-go", "libsql-java"}

# Clients that do not support HTTPS, or that trust only Java's built-in CAs.
WITHOUT_TLS = {"rqdb", "libsql-java", "alembic"}

# Clients that are slow to set up. They run only in the long form.
SLOW_SETUP = {"kysely", "prisma", "libsql-go", "libsql-java", "libsql-rs", "payload", "astro"}


def leader_first(cluster):
    """Returns the nodes' HTTP addresses, with the leader first."""
    leader = cluster.leader()
    others = [node for node in cluster.nodes if node is not leader]
    return [f"127.0.0.1:{node.http_port}" for node in (leader, *others)]


def kill_leader(cluster):
    cluster.leader().kill()
    successor = cluster.leader()
    for node in cluster.running():
        node.wait_ready()
    check(successor.is_running(), "the new leader exited")


def run_program(args, env, one, three):
    """Runs a client's test program and handles its failover requests. Fails on a nonzero exit code."""
    addresses = {"QUORLITE_ONE": leader_first(one)[0], "QUORLITE_THREE": ",".join(leader_first(three))}
    program = subprocess.Popen(
        [str(word) for word in args],
        env={**env, **addresses},
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    output_lines = []
    errors = threading.Thread(target=lambda: output_lines.extend(program.stderr), daemon=True)
    errors.start()
    watchdog = threading.Timer(PROGRAM_TIMEOUT_S, program.kill)
    watchdog.start()
    try:
        for line in program.stdout:
            if line.strip() == "kill leader":
                kill_leader(three)
                program.stdin.write("killed\n")
                program.stdin.flush()
            else:
                output_lines.append(line)
        code = program.wait()
    finally:
        watchdog.cancel()
        program.kill()
    errors.join(5)
    check(code == 0, f"exited with {code}\n{''.join(output_lines)[-4000:].rstrip()}")


def connection_command(name, args, connection):
    """Returns the command line, except for the URL, that runs the checklist's commands on a connection."""
    *tool, main = args
    if main.suffix in (".py", ".js"):
        args = [*tool, HERE / f"connection{main.suffix}", name]
    return [*args, connection]


def run_client(name, program, one, three, connections, idle_s=0):
    """Runs a client's own program, and then the checklist on each of `connections` to a follower."""
    args, env = program
    three.start()
    if name not in CHECKLIST_ONLY:
        run_program(args, env, one.start(), three)
    for connection in connections:
        print(f"running the checklist with {connection}")
        for node in three.nodes:
            if not node.is_running():
                node.start().wait_ready()
        url = f"{env.get('QUORLITE_SCHEME', 'http')}://127.0.0.1:{three.followers()[0].http_port}"
        with Connection([*connection_command(name, args, connection), url], env) as client:
            has_transactions = connection not in WITHOUT_TRANSACTIONS
            run_checklist(client, f"list_{connection}", has_transactions, idle_s, lambda: kill_leader(three))


def list_proxy_clients(name, program):
    """Returns a `Client` for each connection type of a library."""
    args, env = program
    transactions = {FAILOVER_CONNECTIONS[name]: None} if name in FAILOVER_CONNECTIONS else {}
    for connection in CONNECTIONS.get(name, []):
        if connection in WITHOUT_TRANSACTIONS:
            transactions[connection] = None
        elif name == "libsql-python" and connection in IMPLICIT_TRANSACTIONS:
            transactions[connection] = "implicit"
        else:
            transactions[connection] = "explicit"
    return [
        Client(f"{name} {connection}", connection_command(name, args, connection), env, kind, connection in WEBSOCKETS)
        for connection, kind in transactions.items()
    ]


@pytest.fixture(scope="module")
def install(request):
    """Returns the command line and the environment of a client's program, e.g. `install("rqdb")`."""
    CACHE.mkdir(parents=True, exist_ok=True)
    pool = concurrent.futures.ThreadPoolExecutor(max_workers=2)

    @functools.cache
    def start_installing(name, is_secure):
        return pool.submit(CLIENTS[name], name, CACHE.resolve(), is_secure)

    def wait_for_program(name, *, is_secure=False):
        args, env = start_installing(name, is_secure).result()
        return args, {**os.environ, **env}

    # Install the next clients in the background while one runs.
    for item in request.session.items:
        if item.function in (test_client, test_idle_connections):
            start_installing(item.callspec.params["name"], False)
    yield wait_for_program
    pool.shutdown(wait=False, cancel_futures=True)


@pytest.mark.quick
@pytest.mark.parametrize("name", [name for name in CLIENTS if name not in SLOW_SETUP])
def test_client(name, install, make_cluster):
    """The client's program passes, and so does the checklist on its first connection type."""
    run_client(name, install(name), make_cluster(1), make_cluster(), CONNECTIONS.get(name, [])[:1])


@pytest.mark.quick
@pytest.mark.parametrize(("name", "connection"), FULL_DISK_CONNECTIONS)
def test_full_disk(name, connection, install, make_cluster):
    """An rqlite client reports a write that the full disk has prevented, and keeps working."""
    args, env = install(name)
    node = make_cluster(1).start().leader()
    node.execute("CREATE TABLE t(v)")
    node.terminate()
    node.start(["-disk-watermark", str(2**60)]).wait_ready()
    with Connection([*connection_command(name, args, connection), f"http://127.0.0.1:{node.http_port}"], env) as client:
        with pytest.raises(ClientError) as raised:
            client.run("INSERT INTO t VALUES(zeroblob(100000))")
        print(raised.value)
        # This row fits in an existing page.
        client.run("INSERT INTO t VALUES(1)")
        assert client.count("t") == 1
    # pyrqlite would otherwise send the write after the failure twice, but only some of those copies arrive.
    rejected = node.request("POST", "/db/execute", ["INSERT INTO t VALUES(zeroblob(100000))"])
    assert (rejected.status, rejected.headers["Connection"]) == (507, "close")


@pytest.mark.clients
@pytest.mark.parametrize("name", CLIENTS)
def test_idle_connections(name, install, make_cluster, scale):
    """Like `test_client`, with every connection type, and with idle periods that libSQL's own server does not allow."""
    run_client(name, install(name), make_cluster(1), make_cluster(), CONNECTIONS.get(name, []), scale(IDLE_S, short=1))


@pytest.mark.clients
@pytest.mark.parametrize("name", [name for name in CLIENTS if name not in SLOW_SETUP | WITHOUT_TLS])
def test_tls_and_authentication(name, install, make_cluster, quorlited, tmp_path):
    """Like `test_client`, with TLS on both ports and with authentication."""
    args, env = install(name, is_secure=True)
    certificates = tmp_path / "certificates"
    make_certificates(quorlited, certificates)
    one, three = make_cluster(1), make_cluster()
    for cluster in (one, three):
        cluster.use_tls(certificates)
        cluster.use_users()
    env |= {
        "QUORLITE_SCHEME": "https",
        "QUORLITE_USER": ":".join(USER),
        "QUORLITE_TOKEN": TOKEN,
        # The CA bundle for OpenSSL and Go, and for Node.js.
        "SSL_CERT_FILE": str(certificates / "ca.pem"),
        "NODE_EXTRA_CA_CERTS": str(certificates / "ca.pem"),
    }
    run_client(name, (args, env), one, three, CONNECTIONS.get(name, [])[:1])


@pytest.mark.clients
def test_failover_through_proxy(install, make_cluster):
    """All connection types continue through `quorlite proxy` while nodes are killed and frozen; see failover.py."""
    clients = []
    for name in CONNECTIONS | FAILOVER_CONNECTIONS:
        clients += list_proxy_clients(name, install(name))
    results = run_failover_test(make_cluster().start(), clients)
    failures = [f"{name}: {failure}" for name, failure in results if failure]
    assert not failures, "\n".join(failures)
