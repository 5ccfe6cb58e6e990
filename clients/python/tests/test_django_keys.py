"""`run_transaction` never reuses a key that the database generated in an attempt that was rolled back."""

import types
import uuid

import pytest
from django.contrib.contenttypes.fields import GenericForeignKey
from django.contrib.contenttypes.models import ContentType
from django.db import IntegrityError, OperationalError, models, router, transaction
from django.db.models.expressions import RawSQL

import quorlite
from quorlite.django import run_transaction


class Base(models.Model):
    class Meta:
        abstract = True
        app_label = "keys"


class Order(Base):
    id = models.BigAutoField(primary_key=True)
    customer = models.TextField(unique=True)


class Gift(Order):
    class Meta:
        app_label = "keys"


class Line(Base):
    id = models.BigAutoField(primary_key=True)
    order = models.ForeignKey(Order, models.CASCADE, null=True)


class Card(Base):
    gift = models.OneToOneField(Gift, models.CASCADE, primary_key=True)


class Token(Base):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)


class Ticket(Base):
    id = models.TextField(primary_key=True, db_default=RawSQL("hex(randomblob(8))", ()))


class Digest(Base):
    id = models.BinaryField(primary_key=True)


class Invoice(Base):
    id = models.BigAutoField(primary_key=True)
    digest = models.ForeignKey(Digest, models.CASCADE)


class Note(Base):
    id = models.BigAutoField(primary_key=True)
    content_type = models.ForeignKey(ContentType, models.CASCADE)
    object_id = models.TextField(null=True)
    subject = GenericForeignKey()


ORDERS = Order.objects.db_manager("db")
LINES = Line.objects.db_manager("db")


@pytest.fixture(autouse=True)
def db(add_database, quorlite_url, monkeypatch):
    monkeypatch.setattr(router, "routers", [types.SimpleNamespace(db_for_write=lambda *_, **__: "db")])
    db = add_database("db", quorlite_url, transaction_mode="CONCURRENT")
    with db.schema_editor() as editor:
        for model in (Order, Gift, Line, Card, Token, Ticket, Digest, Invoice):
            editor.create_model(model)
    return db


@pytest.fixture
def run_with_conflict(observer):
    """Runs a function twice, because Bob's order takes the key that the first attempt has generated."""

    def run(work):
        def attempt():
            try:
                work()
            finally:
                observer.execute("INSERT OR IGNORE INTO keys_order (id, customer) VALUES (1, 'Bob')")

        run_transaction(attempt, using="db")
        assert dict(ORDERS.values_list("id", "customer")) == {1: "Bob", 2: "Ann"}

    return run


def save(*instances):
    for instance in instances:
        instance.save(using="db")


def upsert(order):
    ORDERS.bulk_create([order], update_conflicts=True, unique_fields=["customer"], update_fields=["customer"])


@pytest.mark.parametrize("insert", [save, upsert, lambda order: ORDERS.bulk_create([order])])
def test_retry_inserts_again_and_copies_the_new_key(run_with_conflict, insert):
    order = Order(customer="Ann")
    line = Line(order=order)
    run_with_conflict(lambda: (insert(order), save(line)))
    assert (order.id, LINES.get().order_id) == (2, 2)


@pytest.mark.parametrize("reload", [lambda line: None, lambda line: line.order])
def test_foreign_key_of_a_refreshed_object(run_with_conflict, reload):
    order = Order(customer="Ann")
    line = Line(order=order)
    run_with_conflict(lambda: (save(order, line), line.refresh_from_db(), reload(line), save(line)))
    assert LINES.get().order_id == 2


def test_generic_foreign_key(db, run_with_conflict):
    with db.schema_editor() as editor:
        editor.create_model(ContentType)
        editor.create_model(Note)
    ContentType.objects.db_manager("db").get_for_model(Order)
    order = Order(customer="Ann")
    note = Note()

    def work():
        save(order)
        if note.object_id is None:
            note.subject = order
        save(note)

    run_with_conflict(work)
    assert Note.objects.using("db").get().object_id == "2"


def test_unhashable_foreign_key(run_with_conflict):
    digest = Digest(id=bytearray(b"key"))
    run_with_conflict(lambda: save(Order(customer="Ann"), digest, Invoice(digest=digest)))


def test_inherited_keys(run_with_conflict):
    gift = Gift(customer="Ann")
    card = Card(gift=gift)
    run_with_conflict(lambda: save(gift, card))
    assert Card.objects.using("db").get().gift.customer == "Ann"


@pytest.mark.parametrize("update", [save, lambda line: LINES.bulk_update([line], ["order"])])
def test_foreign_key_of_an_existing_object(run_with_conflict, update):
    order = Order(customer="Ann")
    line = LINES.create()
    line.order = order
    run_with_conflict(lambda: (save(order), update(line)))
    assert LINES.get().order_id == 2


def test_foreign_keys_of_batches_that_never_ran(db, run_with_conflict):
    order = Order(customer="Ann")
    lines = [Line(order=order, id=7), Line(order=order), Line(order=order)]

    def fail_first_attempt(execute, *args):
        if order.id == 1:
            raise quorlite.RetryTransactionError("the node has failed")
        return execute(*args)

    def work():
        save(order)
        with db.execute_wrapper(fail_first_attempt):
            LINES.bulk_create(lines, batch_size=1)

    run_with_conflict(work)
    assert dict(LINES.values_list("id", "order")) == {7: 2, 8: 2, 9: 2}


def test_no_retry_if_a_foreign_key_may_have_come_from_an_upsert(run_with_conflict):
    line = Line(order_id=1)
    with pytest.raises(OperationalError):
        run_with_conflict(lambda: (upsert(Order(customer="Ann")), save(line)))
    assert line.order_id == 1


@pytest.mark.parametrize("failure", ["exception", "set_rollback", "commit"])
def test_last_attempt_resets_only_generated_keys(failure):
    generated = Order(customer="Ann")
    supplied = Order(id=9, customer="Cy")
    line = Line(order=supplied)
    token = Token()
    ticket = Ticket()
    keys = [None, 9, None, token.pk, ticket.pk]
    instances = [generated, supplied, line, token, ticket]

    def work():
        save(*instances)
        if failure == "exception":
            raise IntegrityError
        if failure == "commit":
            LINES.create(order_id=404)
        else:
            transaction.set_rollback(True, "db")

    if failure == "set_rollback":
        run_transaction(work, using="db")
    else:
        with pytest.raises(IntegrityError):
            run_transaction(work, using="db")
    assert [each.pk for each in instances] == keys
    assert all(each._state.adding for each in instances)
    assert line.order_id == 9


@pytest.mark.parametrize("error", [quorlite.OutcomeUnknownError, KeyboardInterrupt])
def test_unknown_outcome_keeps_the_key(db, monkeypatch, error):
    def commit_and_fail():
        with db.wrap_database_errors:
            db.connection.commit()
            raise error

    order = Order(customer="Ann")
    monkeypatch.setattr(db, "_commit", commit_and_fail)
    with pytest.raises((OperationalError, KeyboardInterrupt)):
        run_transaction(lambda: save(order), using="db")
    assert (order.id, order._state.adding) == (1, False)


def test_failed_callback_after_the_commit_keeps_the_key():
    def fail():
        raise quorlite.RetryTransactionError("a later transaction has failed")

    order = Order(customer="Ann")
    with pytest.raises(quorlite.RetryTransactionError):
        run_transaction(lambda: (save(order), transaction.on_commit(fail, "db")), using="db")
    assert (order.id, order._state.adding) == (1, False)
