"""The Django application that the benchmark runs against Quorlite and PostgreSQL, with the real drivers.

usage: benchmark_application.py DATABASE_JSON create
       benchmark_application.py DATABASE_JSON {page,order} CLIENTS SECONDS

`create` adds a table of articles to the tables of `loadgen.py`. A workload runs in one process per client, and prints a
report like the load generator's. It uses no templates or middleware, whose cost would hide that of the database.
"""

import datetime
import functools
import json
import multiprocessing
import random
import statistics
import sys
import time

import django
from django.conf import settings
from django.core import signals
from django.db import connection, models, transaction

from harness.loadgen import ACCOUNTS
from quorlite.django import run_transaction

settings.configure(DATABASES={"default": {**json.loads(sys.argv[1]), "CONN_MAX_AGE": None}}, USE_TZ=True)
django.setup()

ARTICLES = 1_000
PAGES_PER_WRITE = 5
# Long enough for the driver to find the leader.
WARMUP_S = 0.5


class Model(models.Model):
    class Meta:
        abstract = True
        app_label = "benchmark"


class Article(Model):
    id = models.AutoField(primary_key=True)
    title = models.CharField(max_length=100)
    summary = models.TextField()
    published_at = models.DateTimeField()
    is_public = models.BooleanField()
    views = models.IntegerField()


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


def create_articles():
    with connection.schema_editor() as editor:
        editor.create_model(Article)
    now = datetime.datetime.now(datetime.timezone.utc)
    Article.objects.bulk_create(
        Article(id=n, title=f"Article {n}", summary="Lorem ipsum. " * 10, published_at=now, is_public=True, views=0)
        for n in range(1, ARTICLES + 1)
    )
    if connection.vendor == "postgresql":
        connection.cursor().execute("ANALYZE benchmark_article")


def serve_page(number):
    """Runs ten queries, and on every fifth page a transaction. Returns the number of inserted rows."""
    signals.request_started.send(sender=None)
    is_writing = number % PAGES_PER_WRITE == 0
    for _ in range(4):
        Account.objects.get(id=random.randint(1, ACCOUNTS))
        article = Article.objects.get(id=random.randint(1, ARTICLES - 20))
    if is_writing:
        with transaction.atomic():
            Entry.objects.create(v="viewed")
            Article.objects.filter(id=article.id).update(views=models.F("views") + 1)
    for first in (1, article.id):
        assert len(Article.objects.filter(id__gte=first).order_by("id")[:20]) == 20
    signals.request_finished.send(sender=None)
    return int(is_writing)


def place_order(_number):
    """Runs a transaction of two inserts and two updates. Returns the number of inserted rows."""

    def write():
        # Generated keys would make concurrent transactions conflict.
        for text in ("order", "item"):
            Entry.objects.create(k=random.getrandbits(62), v=text)
        # Update the accounts in a fixed order, so that transactions cannot deadlock on PostgreSQL.
        for account, amount in zip(sorted(random.sample(range(1, ACCOUNTS + 1), 2)), (-1, 1)):
            Account.objects.filter(id=account).update(balance=models.F("balance") + amount)

    run_transaction(write)
    return 2


def run_client(operation, cycle, seconds, _client):
    """Returns the latencies in seconds of whole cycles of `cycle` operations, and the number of inserted rows."""
    connection.ensure_connection()
    rows = 0
    for duration_s in (WARMUP_S, seconds):
        latencies, end = [], time.monotonic() + duration_s
        while (began := time.monotonic()) < end or len(latencies) % cycle:
            rows += operation(len(latencies))
            latencies.append(time.monotonic() - began)
    return latencies, rows


def measure(workload, clients, seconds):
    operation, cycle = {"page": (serve_page, PAGES_PER_WRITE), "order": (place_order, 1)}[workload]
    with multiprocessing.get_context("fork").Pool(clients) as processes:
        results = processes.map(functools.partial(run_client, operation, cycle, seconds), range(clients), chunksize=1)
    latencies = sorted(latency for each, _ in results for latency in each)
    return {
        "per_s": sum(len(each) / sum(each) for each, _ in results),
        "mean_ms": statistics.fmean(latencies) * 1e3,
        "inserted_rows": sum(rows for _, rows in results),
    }


if __name__ == "__main__":
    if sys.argv[2] == "create":
        create_articles()
    else:
        print(json.dumps(measure(sys.argv[2], int(sys.argv[3]), float(sys.argv[4]))))
