"""Checks that hostile SQL from a client with `execute` or `query` permission cannot crash a node or block other
writers.

Generates statements that are deeply nested, wide, long, recursive or endless, including full-text queries, JSON and
triggers. Sends them to random nodes as plain requests, in transactions, over the libSQL protocol and as live
queries. Readers also follow the change feed. A well-behaved client writes concurrently.

Each node runs in its own memory cgroup. If cgroups are unavailable, the test monitors memory usage itself.

It is a finding if a node exits, exceeds the memory limit or blocks on an entry, or if a well-behaved write takes
more than 5 seconds, although every write has a timeout of 2 seconds. The statements in flight are then saved in
target/hostile, and the test continues with a new cluster.
"""

import http.client
import json
import random
import threading
import time

import pytest

from harness.cluster import ROOT, Cluster, MemoryCgroups

pytestmark = pytest.mark.robustness


FINDINGS_DIR = ROOT / "target" / "hostile"
MEMORY_MB = 1024
RESPONSE_TIMEOUT_S = 30.0
FOLLOW_S = 2.0
WRITE_S_MAX = 5.0
# When the well-behaved client stops retrying a write.
GIVE_UP_S = 60.0
# Number of recent requests per client to save with a finding. A request that timed out may still be running.
SAVED_REQUESTS = 8
PREPARE = [
    "CREATE TABLE t(a, b)",
    "CREATE TABLE long(x)",
    "CREATE TABLE log(k INTEGER PRIMARY KEY, a)",
    "CREATE TABLE honest(k INTEGER PRIMARY KEY)",
    "CREATE VIRTUAL TABLE f5 USING fts5(x, y, prefix='1 2')",
    "CREATE VIRTUAL TABLE f4 USING fts4(x, y)",
    "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)",
    "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 1000) SELECT x, x%7 FROM c",
    "INSERT INTO f5 SELECT 'red fox ' || a, 'dog ' || b FROM t",
    "INSERT INTO f4 SELECT 'red fox ' || a, 'dog ' || b FROM t",
    "INSERT INTO long VALUES(replace(hex(zeroblob(1000000)), '00', 'ab'))",
    f'CREATE TABLE named("{"<" * 100_000}" NOT NULL)',
]
STYLES = ["", "", "&associative", "&pretty&blob_array", "&atomic=false"]
SCALARS = """abs char coalesce concat format hex highlight instr json json_array json_extract json_insert json_patch json_quote
    json_remove json_set json_valid jsonb length like lower ltrim max min printf quote randomblob replace round snippet soundex
    strftime substr timediff trim typeof unhex unicode unistr upper zeroblob matchinfo offsets geopoly_svg rtreenode""".split()
AGGREGATES = ["group_concat", "json_group_array", "json_group_object", "sum", "max", "median", "string_agg", "count"]


class StatementGenerator:
    """Generates random hostile statements."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.names = 0

    def count(self, maximum):
        """Returns a number that is usually small and sometimes `maximum`."""
        return int(maximum ** self.random.random()) if self.random.random() < 0.7 else maximum

    def pick(self, *choices):
        return self.random.choice(choices)

    def value(self, depth=0):
        """Returns an expression whose value may be very large."""
        roll, size = self.random.random(), self.count(500_000_000)
        if depth > 3 or roll < 0.2:
            return self.pick(
                "1", "NULL", "''", "x'00ff'", "9223372036854775807", "-9e999", f"zeroblob({size})", "random()"
            )
        if roll < 0.3:
            return f"(SELECT x FROM long LIMIT 1 OFFSET {self.count(20)})"
        inner = self.value(depth + 1)
        if roll < 0.5:
            return self.pick(
                f"hex({inner})",
                f"replace(hex({inner}),'0','{'ab' * self.count(100)}')",
                f"quote({inner})",
                f"({inner} || {self.value(depth + 1)})",
                f"printf('%{size}d',{inner})",
                f"json_quote({inner})",
                f"CAST({inner} AS {self.pick('TEXT', 'BLOB', 'INTEGER')})",
            )
        arguments = ",".join(self.value(depth + 1) for _ in range(self.random.randint(0, 3)))
        return f"{self.pick(*SCALARS)}({arguments})"

    def deep(self):
        """Returns a deeply nested query."""
        n = self.count(self.pick(100, 1000, 20_000))
        return self.pick(
            f"SELECT {'(' * n}1{')' * n}",
            f"SELECT {'NOT ' * n}a FROM t",
            f"SELECT {'abs(' * n}a{')' * n} FROM t",
            f"{'SELECT max(a) a FROM (' * n}SELECT a FROM t{')' * n}",
            f"{'SELECT (' * n}SELECT 1{')' * n}",
            f"SELECT {'CASE WHEN a THEN ' * n}1{' END' * n} FROM t",
            f"SELECT a{'+1' * n} FROM t",
            self.chained_ctes(min(n, 1000)),
            f"SELECT json('{'[' * n}{']' * n}')",
            f"SELECT json_extract('{'{' + chr(34) + 'a' + chr(34) + ':'}' , '$' || replace(hex(zeroblob({n})),'00','.a'))",
            f"SELECT count(*) FROM json_tree(replace(hex(zeroblob({n})),'00','[') || replace(hex(zeroblob({n})),'00',']'))",
            f"SELECT replace(hex(zeroblob({n})),'00','a') LIKE replace(hex(zeroblob({n})),'00','%a')",
        )

    def chained_ctes(self, n):
        long = "+1" * self.count(900)
        tables = "".join(f",c{i} AS (SELECT (SELECT a FROM c{i - 1}){long} a)" for i in range(1, n))
        return f"WITH c0 AS (SELECT a FROM t){tables} SELECT a FROM c{n - 1}" if n > 1 else "SELECT 1"

    def wide(self):
        """Returns a query with very many columns, terms or tables."""
        n = self.count(self.pick(2000, 32_766, 2_000_000))
        return self.pick(
            f"SELECT a IN (1{',a' * n}) FROM t",
            f"SELECT 1{',a || b' * min(n, 300_000)} FROM t",
            f"SELECT a FROM t{' UNION SELECT b FROM t' * min(n, 100_000)}",
            f"SELECT count(*) FROM t{', t AS z' * min(n, 70)}",
            f"SELECT {'+'.join(f'length(group_concat(x,{i}))' for i in range(min(n, 2000)))} FROM long",
            f"SELECT {','.join(f'x || {i}' for i in range(min(n, 2000)))} FROM long",
            f"SELECT max({','.join(['x'] * min(n, 1000))}) FROM long",
        )

    def endless(self):
        """Returns a query that aggregates or sorts an endless or huge set of rows."""
        rows = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c)"
        return self.pick(
            f"{rows} SELECT {self.pick(*AGGREGATES)}(x) FROM c",
            f"{rows} SELECT x, {self.value()} FROM c ORDER BY 2",
            "WITH RECURSIVE c(x) AS (SELECT 'a' UNION ALL SELECT x || x FROM c) SELECT max(length(x)) FROM c",
            f"SELECT {self.pick(*AGGREGATES)}(p.x || q.a) FROM long p, t q, t",
            "SELECT DISTINCT x || a || b FROM long, t ORDER BY 1 DESC",
            "SELECT group_concat(x) OVER (ORDER BY a ROWS 1000 PRECEDING) FROM long, t",
        )

    def full_text(self):
        n, table = self.count(5000), self.pick("f4", "f5")
        word = self.pick("fox", "f*", '"red fox"', "NEAR(red fox)", "x:fox", "^red", "dog", "red NOT fox")
        query = self.pick("(" * n + word + ")" * n, f" {self.pick('AND', 'OR', 'NOT')} ".join([word] * n), word * n)
        column = self.pick(
            "count(*)", f"snippet({table})", f"highlight({table},0,'a','b')", "matchinfo(f4,'pcxnalsb')", "rank"
        )
        return f"SELECT {column} FROM {table} WHERE {table} MATCH '{query}'"

    def verbose(self):
        """Returns a short query with a huge response, caused by escapes, column names or error messages."""
        size = self.count(200_000_000)
        return self.pick(
            f"SELECT zeroblob({size})",
            f"SELECT printf('%.*c', {size}, '<') FROM t LIMIT {self.count(20)}",
            f"SELECT json_extract('1', printf('%.*c', {size}, '<'))",
            f"SELECT *{',*' * self.count(1999)} FROM named",
            f"SELECT a AS {'n' * self.count(100_000)} FROM t",
        )

    def read(self):
        generate = self.pick(
            self.verbose,
            self.deep,
            self.wide,
            self.endless,
            self.full_text,
            lambda: f"SELECT {self.value()}",
            lambda: f"SELECT {self.value()} FROM t, long",
        )
        return generate()

    def write(self):
        """Returns a batch of statements that modify the database, often by storing the result of a hostile query."""
        self.names += 1
        name, n = self.names, self.count(300)
        rows = self.read()
        return self.pick(
            [f"INSERT INTO t(a) {rows}"],
            [f"INSERT INTO t(a) {rows}"],
            [f"CREATE TABLE n{name} AS {rows}", f"DROP TABLE n{name}"],
            [f"INSERT INTO long VALUES({self.value()})", "DELETE FROM long WHERE rowid > 20"],
            [f"UPDATE t SET b={self.value()}", "UPDATE t SET b=a%7"],
            [f"INSERT INTO t VALUES(1,2){',(3,4)' * self.count(500_000)}", "DELETE FROM t WHERE rowid > 1000"],
            [f"CREATE VIEW v{name} AS {rows}", f"INSERT INTO t(a) SELECT * FROM v{name}", f"DROP VIEW v{name}"],
            [
                f"CREATE VIEW w{name}_0 AS SELECT a FROM t",
                *(
                    f"CREATE VIEW w{name}_{i} AS {'SELECT max(a) a FROM (' * 80}SELECT a FROM w{name}_{i - 1}{')' * 80}"
                    for i in range(1, n)
                ),
                f"INSERT INTO t(a) SELECT a FROM w{name}_{n - 1}",
            ],
            [
                *(f"CREATE TABLE g{name}_{i}(a)" for i in range(n)),
                *(
                    f"CREATE TRIGGER h{name}_{i} AFTER INSERT ON g{name}_{i} BEGIN INSERT INTO g{name}_{i + 1} "
                    f"SELECT new.a || new.a; END"
                    for i in range(n - 1)
                ),
                f"INSERT INTO g{name}_0 VALUES('long text')",
                *(f"DROP TABLE g{name}_{i}" for i in range(n)),
            ],
            [
                "PRAGMA recursive_triggers=ON",
                f"CREATE TRIGGER i{name} AFTER INSERT ON log WHEN length(new.a) < 1e9 "
                f"BEGIN INSERT INTO log(a) VALUES(new.a || new.a || {self.value(3)}); END",
                "INSERT INTO log(a) VALUES('a')",
                f"DROP TRIGGER i{name}",
            ],
            [
                f"INSERT INTO f5(f5, rank) VALUES('{self.pick('pgsz', 'automerge', 'crisismerge', 'merge', 'hashsize')}', {self.value()})"
            ],
            [f"INSERT INTO {self.pick('f4', 'f5')}(x) SELECT x || a FROM long, t LIMIT {self.count(50)}"],
            [
                f"CREATE TABLE c{name}({'c' * self.count(1_000_000)})",
                f"INSERT INTO c{name} SELECT p.a FROM t p, t LIMIT {self.count(100_000)}",
                f"DROP TABLE c{name}",
            ],
            [f"DROP VIEW IF EXISTS kept{name % 3}", f"CREATE VIEW kept{name % 3} AS {rows}"],
            [f"INSERT INTO log(a) VALUES(1) RETURNING zeroblob({self.count(40_000_000)})"],
            [self.pick("INSERT INTO named VALUES(NULL)", "DELETE FROM named RETURNING *", ";")] * self.count(20_000),
            ["DELETE FROM log", "DELETE FROM t WHERE rowid > 1000", "DELETE FROM long WHERE rowid > 20"],
        )


def send_plain(node, kind, statements, headers=None):
    query = "?timeout=10s" if kind == "execute" else "?level=none&db_timeout=10s&timeout=10s"
    query += STYLES[len(str(statements[0])) % len(STYLES)]
    node.request("POST", f"/db/{kind}{query}", statements, headers, timeout_s=RESPONSE_TIMEOUT_S)


def send_in_transaction(node, kind, statements):
    begun = node.request(
        "POST", "/db/transaction", {"mode": "concurrent" if kind == "execute" else "read"}, timeout_s=RESPONSE_TIMEOUT_S
    )
    if begun.status == 200 and "transaction" in begun.json():
        headers = {"X-Quorlite-Transaction": begun.json()["transaction"]}
        send_plain(node, kind, statements, headers)
        node.request("POST", "/db/transaction/commit?timeout=10s", None, headers, timeout_s=RESPONSE_TIMEOUT_S)


def send_libsql(node, _kind, statements):
    texts = [statement if isinstance(statement, str) else statement[0] for statement in statements]
    requests = [{"type": "execute", "stmt": {"sql": text}} for text in texts] + [{"type": "close"}]
    node.request("POST", "/v2/pipeline?timeout=10s", {"requests": requests}, timeout_s=RESPONSE_TIMEOUT_S)


def subscribe(node, _kind, statements):
    connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=RESPONSE_TIMEOUT_S)
    try:
        connection.request("POST", "/db/subscribe?level=none&timeout=10s", json.dumps(statements))
        connection.getresponse().read(2)
    finally:
        connection.close()


def follow_changes(node, _kind, _statements):
    connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=RESPONSE_TIMEOUT_S)
    try:
        connection.request("GET", "/db/changes?from=1&timeout=10s")
        feed, until = connection.getresponse(), time.monotonic() + FOLLOW_S
        while feed.read1(1 << 20) and time.monotonic() < until:
            pass
    finally:
        connection.close()


WRITE_METHODS = [send_plain] * 4 + [send_in_transaction, send_libsql]
READ_METHODS = [send_plain] * 6 + [send_in_transaction, send_libsql, subscribe] * 2 + [follow_changes]


class Attack:
    """One cluster, the clients that attack it, and one well-behaved writer."""

    def __init__(self, binary, seed, deadline):
        self.binary, self.deadline, self.seed = binary, deadline, seed
        self.in_flight = {}
        self.has_cgroups = False
        self.sent = {"execute": 0, "query": 0}
        self.written = 0
        self.slowest = 0.0
        self.finding = None
        self.end = threading.Event()

    def run(self):
        cgroups = MemoryCgroups(MEMORY_MB)
        cluster = Cluster(3, self.binary, flags=["-db-write-timeout-max=2s"])
        for node in cluster.nodes:
            cgroups.assign(node)
        self.has_cgroups = bool(cgroups.created)
        try:
            with cluster:
                cluster.start()
                for sql in PREPARE:
                    cluster.leader().execute(sql)
                self.run_clients(cluster)
        finally:
            self.end.set()
            cgroups.remove()

    def run_clients(self, cluster):
        clients = [
            threading.Thread(target=self.send, args=(cluster, kind, number), daemon=True)
            for number, kind in enumerate(["execute", "query", "query"])
        ]
        clients.append(threading.Thread(target=self.write, args=(cluster,), daemon=True))
        for client in clients:
            client.start()
        while self.finding is None and time.monotonic() < self.deadline:
            self.watch(cluster)
            time.sleep(0.2)
        self.end.set()
        if self.finding is not None:
            self.save_finding(cluster)
            return
        for client in clients:
            client.join(RESPONSE_TIMEOUT_S + GIVE_UP_S)
        for node in cluster.nodes:
            node.kill()
        cluster.start(120.0)
        rows = cluster.leader().query("SELECT count(*) FROM honest", level="strong")[0][0]
        assert rows >= self.written, f"only {rows} of {self.written} acknowledged rows exist"
        print(f"   {cluster.check_equal()}")

    def watch(self, cluster):
        for node in cluster.nodes:
            if not node.is_running():
                self.finding = f"{node.name} exited with {node.process.poll()}: {node.log_tail()}"
            elif not self.has_cgroups and node.resident_kib() > MEMORY_MB << 10:
                self.finding = f"{node.name} uses {node.resident_kib() >> 10} MB"

    def send(self, cluster, kind, number):
        """Sends hostile statements of one kind until the attack stops."""
        generator = StatementGenerator(self.seed * 10 + number)
        while not self.end.is_set():
            statements = generator.write() if kind == "execute" else [generator.read()]
            self.in_flight[number] = ([*self.in_flight.get(number, []), statements])[-SAVED_REQUESTS:]
            node = generator.pick(*cluster.nodes)
            method = generator.pick(*(WRITE_METHODS if kind == "execute" else READ_METHODS))
            try:
                method(node, kind, statements)
            except OSError, http.client.HTTPException:
                pass
            self.sent[kind] += 1

    def write(self, cluster):
        """Sends ordinary writes until the attack stops."""
        while not self.end.is_set():
            began, behind = time.monotonic(), self.in_flight.get(0, [[""]])[-1]
            while not self.end.is_set():
                node = random.choice(cluster.nodes)
                try:
                    response = node.request("POST", "/db/execute", ["INSERT INTO honest VALUES(NULL)"], timeout_s=10.0)
                    if response.error is None:
                        self.written += 1
                        break
                except OSError, http.client.HTTPException:
                    pass
                if time.monotonic() - began > GIVE_UP_S:
                    reason = node.try_get("/readyz")
                    self.finding = f"no write succeeded for {GIVE_UP_S:.0f} s: {reason and reason.body[:300]}"
                    return
            waited = time.monotonic() - began
            if waited > WRITE_S_MAX and not self.end.is_set():
                self.finding = f"a write waited {waited:.1f} s behind {len(behind)} statements: {behind[0][:80]} … {behind[-1][-80:]}"
            self.slowest = max(self.slowest, waited)
            time.sleep(0.05)

    def save_finding(self, cluster):
        FINDINGS_DIR.mkdir(parents=True, exist_ok=True)
        path = FINDINGS_DIR / f"{self.seed}.json"
        logs = {node.name: node.log_tail(10) for node in cluster.nodes}
        path.write_text(json.dumps({"finding": self.finding, "in_flight": self.in_flight, "logs": logs}, indent=1))
        print(f"   FOUND {self.finding}\n   {path}")


def test_nodes_survive(quorlited, seed, scale):
    deadline, findings = time.monotonic() + scale(600, short=15), []
    while time.monotonic() < deadline:
        attack = Attack(quorlited, seed, deadline)
        attack.run()
        print(
            f"seed {seed}: {attack.sent['execute']} hostile writes, {attack.sent['query']} hostile reads, "
            f"{attack.written} ordinary writes, the slowest took {attack.slowest:.1f} s"
        )
        if attack.finding is not None:
            findings.append(attack.finding)
        seed += 1
    assert not findings, f"the statements are saved in {FINDINGS_DIR}"
