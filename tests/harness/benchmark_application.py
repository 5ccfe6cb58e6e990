"""The Django application that the benchmark runs against Quorlite and PostgreSQL, with the real drivers.

usage: benchmark_application.py DATABASE_JSON create
       benchmark_application.py DATABASE_JSON WORKLOAD CLIENTS SECONDS

`create` adds the tables of `application_schema.py` and pgbench to the tables of `loadgen.py`. A workload runs in one
process per client, and prints a report like the load generator's. It uses no templates or middleware, whose cost would
hide that of the database.
"""

import functools
import json
import multiprocessing
import random
import statistics
import sys
import time
import uuid

import django
from django.conf import settings
from django.core import signals
from django.db import OperationalError, connection, models, transaction

from harness.application_schema import ARTICLES, define_all_tables
from harness.loadgen import ACCOUNTS, NUMBERS
from quorlite import RetryTransactionError
from quorlite.django import run_transaction

settings.configure(DATABASES={"default": {**json.loads(sys.argv[1]), "CONN_MAX_AGE": None}}, USE_TZ=True)
django.setup()

PAGE_ROWS = 20
LISTED_PAGES = 5
PAGES_PER_WRITE = 5
# With few branches per client, the benchmark would mostly measure PostgreSQL's contention for their rows.
BRANCHES = 100
TELLERS = 10 * BRANCHES
SERIALIZATION_FAILURE = "40001"
# Long enough for the driver to find the leader.
WARMUP_S = 0.5
START_TIMEOUT_S = 60


class Model(models.Model):
    class Meta:
        abstract = True
        app_label = "benchmark"


class Author(Model):
    id = models.AutoField(primary_key=True)
    name = models.TextField()

    class Meta(Model.Meta):
        db_table = "author"


class Category(Model):
    id = models.AutoField(primary_key=True)
    name = models.TextField()

    class Meta(Model.Meta):
        db_table = "category"


class Article(Model):
    id = models.AutoField(primary_key=True)
    author = models.ForeignKey(Author, models.PROTECT)
    category = models.ForeignKey(Category, models.PROTECT)
    title = models.CharField(max_length=100)
    summary = models.TextField()
    published_at = models.DateTimeField()
    is_public = models.BooleanField()
    views = models.IntegerField()

    class Meta(Model.Meta):
        db_table = "article"


class Account(Model):
    id = models.AutoField(primary_key=True)
    balance = models.IntegerField()

    class Meta(Model.Meta):
        db_table = "account"


class Entry(Model):
    k = models.BigAutoField(primary_key=True)
    v = models.TextField()

    class Meta(Model.Meta):
        db_table = "bench_write"


class UuidEntry(Model):
    k = models.UUIDField(primary_key=True, default=uuid.uuid4)
    v = models.TextField()

    class Meta(Model.Meta):
        db_table = "bench_uuid_write"


def create_application_tables():
    statements = list(define_all_tables(connection.vendor))
    # One request avoids hundreds of delayed round trips.
    connection.ensure_connection()
    if connection.vendor == "postgresql":
        connection.connection.execute(";\n".join(statements))
    else:
        connection.connection.executescript(";\n".join(statements))


def create_entries():
    """Replaces the load generator's table with Django's, in the state after its first insert."""
    with connection.schema_editor() as editor:
        editor.delete_model(Entry)
        editor.create_model(Entry)
        editor.create_model(UuidEntry)
    Entry.objects.create(v="first").delete()


def create_pgbench_tables():
    cursor = connection.cursor()
    for table, rows in (("branches", BRANCHES), ("tellers", TELLERS), ("accounts", ACCOUNTS)):
        cursor.execute(f"CREATE TABLE pgbench_{table} (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)")
        cursor.execute(f"INSERT INTO pgbench_{table} {NUMBERS.format(rows)} SELECT k, 0 FROM number")
    generated_key, options = ("BIGSERIAL", "") if connection.vendor == "postgresql" else ("INTEGER", "WITHOUT ROWID")
    columns = "tid INTEGER, bid INTEGER, aid INTEGER, delta INTEGER, mtime TIMESTAMP DEFAULT CURRENT_TIMESTAMP"
    cursor.execute(f"CREATE TABLE pgbench_history (id {generated_key} PRIMARY KEY, {columns})")
    cursor.execute(f"CREATE TABLE pgbench_keyless_history ({columns})")
    cursor.execute(f"CREATE TABLE pgbench_uuid_history (id TEXT PRIMARY KEY, {columns})")
    cursor.execute(f"CREATE TABLE pgbench_clustered_history (id TEXT PRIMARY KEY, {columns}) {options}")


def create_tables():
    create_application_tables()
    create_entries()
    create_pgbench_tables()
    if connection.vendor == "postgresql":
        connection.cursor().execute("ANALYZE")


def serve_page(number):
    """Runs ten queries, six with joins, and on every fifth page a transaction. Returns the number of inserted rows."""
    signals.request_started.send(sender=None)
    is_writing = number % PAGES_PER_WRITE == 0
    articles = Article.objects.select_related("author", "category").order_by("id")
    for _ in range(4):
        Account.objects.get(id=random.randint(1, ACCOUNTS))
        article = articles.get(id=random.randint(1, ARTICLES))
    if is_writing:
        with transaction.atomic():
            Entry.objects.create(v="viewed")
            Article.objects.filter(id=article.id).update(views=models.F("views") + 1)
    offset = random.randrange(LISTED_PAGES) * PAGE_ROWS
    assert len(articles.filter(category=article.category)[offset : offset + PAGE_ROWS]) == PAGE_ROWS
    assert len(articles.filter(author=article.author)[:PAGE_ROWS]) == PAGE_ROWS
    signals.request_finished.send(sender=None)
    return int(is_writing)


def place_order(model, _number):
    """Runs a transaction of two inserts and two updates. Returns the number of inserted rows."""

    def write():
        for text in ("order", "item"):
            model.objects.create(v=text)
        # Update the accounts in a fixed order, so that transactions cannot deadlock on PostgreSQL.
        for account, amount in zip(sorted(random.sample(range(1, ACCOUNTS + 1), 2)), (-1, 1)):
            Account.objects.filter(id=account).update(balance=models.F("balance") + amount)

    # With automatic keys, a concurrent transaction can conflict more often than the default allows.
    run_transaction(write, attempts=sys.maxsize)
    return 2


def insert_history(table, cursor, values):
    cursor.execute(f"INSERT INTO {table} (tid, bid, aid, delta) VALUES (%s, %s, %s, %s)", values)


def insert_uuid_history(table, cursor, values):
    sql = f"INSERT INTO {table} (id, tid, bid, aid, delta) VALUES (%s, %s, %s, %s, %s)"
    cursor.execute(sql, (uuid.uuid4().hex, *values))


def run_pgbench(insert, table, _number):
    """Repeats pgbench's TPC-B transaction until it commits. Returns the number of inserted rows."""
    account, teller, branch = (random.randint(1, rows) for rows in (ACCOUNTS, TELLERS, BRANCHES))
    delta = random.randint(-5000, 5000)
    while True:
        try:
            with transaction.atomic(), connection.cursor() as cursor:
                cursor.execute("UPDATE pgbench_accounts SET balance = balance + %s WHERE id = %s", (delta, account))
                cursor.execute("SELECT balance FROM pgbench_accounts WHERE id = %s", (account,))
                cursor.fetchall()
                cursor.execute("UPDATE pgbench_tellers SET balance = balance + %s WHERE id = %s", (delta, teller))
                cursor.execute("UPDATE pgbench_branches SET balance = balance + %s WHERE id = %s", (delta, branch))
                insert(table, cursor, (teller, branch, account, delta))
        except OperationalError as error:
            cause = error.__cause__
            if not isinstance(cause, RetryTransactionError) and getattr(cause, "sqlstate", "") != SERIALIZATION_FAILURE:
                raise
        else:
            return 1


# Each workload's operation, and the number of operations after which it repeats.
WORKLOADS = {
    "page": (serve_page, PAGES_PER_WRITE),
    "order": (functools.partial(place_order, Entry), 1),
    "order-uuid": (functools.partial(place_order, UuidEntry), 1),
    "pgbench": (functools.partial(run_pgbench, insert_history, "pgbench_history"), 1),
    "pgbench-keyless": (functools.partial(run_pgbench, insert_history, "pgbench_keyless_history"), 1),
    "pgbench-uuid": (functools.partial(run_pgbench, insert_uuid_history, "pgbench_uuid_history"), 1),
    "pgbench-clustered": (functools.partial(run_pgbench, insert_uuid_history, "pgbench_clustered_history"), 1),
}


def run_client(operation, cycle, seconds, start, _client):
    """Returns the latencies in seconds of whole cycles of `cycle` operations, and the number of inserted rows."""
    connection.ensure_connection()
    rows = 0
    for duration_s in (WARMUP_S, seconds):
        # A client that keeps losing conflicts ends its warmup late, and would then be measured without competition.
        start.wait(START_TIMEOUT_S)
        latencies, end = [], time.monotonic() + duration_s
        while (began := time.monotonic()) < end or len(latencies) % cycle:
            rows += operation(len(latencies))
            latencies.append(time.monotonic() - began)
    return latencies, rows


def measure(workload, clients, seconds):
    operation, cycle = WORKLOADS[workload]
    context = multiprocessing.get_context("fork")
    with context.Manager() as manager, context.Pool(clients) as processes:
        client = functools.partial(run_client, operation, cycle, seconds, manager.Barrier(clients))
        results = processes.map(client, range(clients), chunksize=1)
    latencies = sorted(latency for each, _ in results for latency in each)
    return {
        "per_s": len(latencies) / max(sum(each) for each, _ in results),
        "mean_ms": statistics.fmean(latencies) * 1e3,
        "inserted_rows": sum(rows for _, rows in results),
    }


if __name__ == "__main__":
    if sys.argv[2] == "create":
        create_tables()
    else:
        print(json.dumps(measure(sys.argv[2], int(sys.argv[3]), float(sys.argv[4]))))
