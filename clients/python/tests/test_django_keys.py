"""Django's automatic keys do not conflict in concurrent transactions."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from django.db import IntegrityError, OperationalError, connections, models, transaction
from django_site import run
from support import make_url

import quorlite
from quorlite.django import run_transaction


class Item(models.Model):
    id = models.BigAutoField(primary_key=True)
    name = models.TextField(unique=True, null=True)
    stock = models.IntegerField(null=True)

    class Meta:
        app_label = "keys"
        db_table = "item"


class ShiftedAutoField(models.BigAutoField):
    def from_db_value(self, value, *_):
        return value + 1

    def get_prep_value(self, value):
        return value - 1


class ShiftedItem(models.Model):
    id = ShiftedAutoField(primary_key=True)

    class Meta:
        app_label = "keys"
        db_table = "item"


ITEMS = Item.objects.db_manager("db")
INSERT = "INSERT INTO item DEFAULT VALUES"


def create_table(db):
    with db.schema_editor() as editor:
        editor.create_model(Item)
    ITEMS.create(name="first")
    return db


@pytest.fixture
def db(add_database, quorlite_url):
    return create_table(add_database("db", quorlite_url, transaction_mode="CONCURRENT"))


def read_counter(observer):
    return observer.execute("SELECT seq FROM sqlite_sequence WHERE name = 'item'").fetchone()[0]


def test_overlapping_transactions_and_autocommit_inserts(db):
    clients, rounds = 8, 5
    overlap = threading.Barrier(clients, timeout=60)

    def insert(client):
        names, items = (f"{client}-{n}" for n in itertools.count()), []
        try:
            for _ in range(rounds):
                with transaction.atomic("db"):
                    items.append(ITEMS.create(name=next(names)))
                    items += ITEMS.bulk_create([Item(name=next(names)) for _ in range(3)], batch_size=2)
                    overlap.wait()
                items.append(ITEMS.create(name=next(names)))
        finally:
            connections["db"].close()
        return [(item.id, item.name) for item in items]

    with ThreadPoolExecutor(clients) as threads:
        inserted = sorted(itertools.chain.from_iterable(threads.map(insert, range(clients))))
    assert len(inserted) == clients * rounds * 5
    assert list(ITEMS.order_by("id").values_list("id", "name")) == [(1, "first"), *inserted]


def test_keys_stay_reserved_after_a_leader_kill(make_cluster, add_database, connect):
    cluster = make_cluster().start()
    leader, followers = cluster.leader(), cluster.followers()
    create_table(add_database("db", make_url(leader, *followers), transaction_mode="CONCURRENT"))
    with transaction.atomic("db"):
        ITEMS.create(name="before")
        leader.kill()
        connect(make_url(*followers), autocommit=True).execute("INSERT INTO item (name) VALUES ('competing')")
        ITEMS.create(name="after")
    assert list(ITEMS.order_by("id").values_list("name", flat=True)) == ["first", "before", "competing", "after"]


@pytest.mark.parametrize("mode", ["IMMEDIATE", "DEFERRED", "EXCLUSIVE"])
def test_other_modes_reserve_nothing(db, observer, mode):
    def insert():
        assert (ITEMS.create().id, read_counter(observer)) == (3, 2)

    run_transaction(ITEMS.create, using="db")
    run_transaction(insert, using="db", mode=mode)


def test_manual_transaction_after_a_concurrent_one_reserves_nothing(db, observer):
    run_transaction(ITEMS.create, using="db")
    db.set_autocommit(False)
    assert (ITEMS.create().id, read_counter(observer)) == (3, 2)


def test_transaction_does_not_repeat_a_key_after_a_migration(db, add_database, quorlite_url):
    with transaction.atomic("db"):
        ITEMS.create(name="before")
        # Django rebuilds the table, which resets its counter to the largest committed key.
        with add_database("migrator", quorlite_url).schema_editor() as editor:
            editor._remake_table(Item)
        ITEMS.bulk_create([Item(name="after")], ignore_conflicts=True)
    assert dict(ITEMS.values_list("id", "name")) == {1: "first", 2: "before", 3: "after"}


def test_reservation_starts_above_an_updated_key(db):
    ITEMS.update(id=50)
    assert run_transaction(ITEMS.create, using="db").id == 51


@pytest.mark.parametrize(
    ("change", "next_key"),
    [
        (lambda db: ITEMS.create(id=2), 3),
        (lambda db: ITEMS.update(id=2), 3),
        (lambda db: run(db, INSERT), 3),
        (lambda db: db.cursor().executemany("replace into main.[Item] (id) values (%s)", [(2,)]), 3),
        (lambda db: run(db, "UPDATE sqlite_sequence SET seq = 10"), 11),
        (lambda db: run(db, "ALTER TABLE item ADD note"), 2),
    ],
)
def test_sqlite_generates_the_key_after_an_uncommitted_change(db, observer, change, next_key):
    with transaction.atomic("db"):
        change(db)
        assert (ITEMS.create().id, read_counter(observer)) == (next_key, 1)
    with transaction.atomic("db"):
        assert ITEMS.create().id == read_counter(observer) == next_key + 1


@pytest.mark.parametrize("target", ['"item"', "/* a\ncopy */ item", "-- a copy\nitem"])
def test_sqlite_generates_the_key_if_a_trigger_inserts_into_the_table(db, observer, target):
    observer.execute("CREATE TABLE item_log (item)")
    observer.execute("CREATE TRIGGER log AFTER INSERT ON item BEGIN INSERT INTO item_log VALUES (new.id); END")
    with transaction.atomic("db"):
        run(db, "INSERT INTO t SELECT id FROM item")
        assert ITEMS.create().id == read_counter(observer) == 2
    observer.execute(f"CREATE TRIGGER copy AFTER INSERT ON t BEGIN insert into {target} (stock) VALUES (1); END")
    with transaction.atomic("db"):
        run(db, "INSERT INTO t VALUES (2)")
        assert ITEMS.create().id == 4


@pytest.mark.parametrize("key", ["INTEGER PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT"])
def test_table_without_a_counter(make_cluster, add_database, key):
    # The shared node would already have the table `sqlite_sequence`.
    db = add_database("db", make_url(make_cluster(1).start().leader()), transaction_mode="CONCURRENT")
    run(db, f"CREATE TABLE item (id {key}, name, stock)")
    with transaction.atomic("db"):
        assert [ITEMS.create().id, ITEMS.create().id] == [1, 2]


def test_object_receives_only_the_key_of_its_stored_row(db, observer):
    updated, added, ignored, failed = Item(name="first", stock=5), Item(), Item(name="first"), Item(name="first")
    with transaction.atomic("db"):
        ITEMS.bulk_create([updated, added], update_conflicts=True, unique_fields=["name"], update_fields=["stock"])
        ITEMS.bulk_create([ignored], ignore_conflicts=True)
        with pytest.raises(IntegrityError), transaction.atomic("db"):
            failed.save(using="db")
        last = ITEMS.create()
        observer.execute(INSERT)
    assert [item.id for item in (updated, added, ignored, failed, last)] == [1, 3, None, None, 6]
    assert dict(ITEMS.values_list("id", "stock")) == {1: 5, 3: None, 6: None, 7: None}


def test_custom_field_does_not_convert_a_reserved_key(db):
    assert run_transaction(ShiftedItem.objects.using("db").create, using="db").id == 3
    assert sorted(ITEMS.values_list("id", flat=True)) == [1, 2]


def test_lock_timeout_of_a_reservation_is_retryable(add_database, quorlite_url, observer):
    create_table(add_database("db", quorlite_url, transaction_mode="CONCURRENT", timeout=0.05))
    observer.execute("BEGIN IMMEDIATE")
    observer.execute(INSERT)
    item = Item()
    with pytest.raises(OperationalError) as raised, transaction.atomic("db"):
        item.save(using="db")
    assert isinstance(raised.value.__cause__, quorlite.RetryTransactionError)
    assert item.id is None
