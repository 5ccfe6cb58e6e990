"""Transactions and the admin."""

from concurrent.futures import ThreadPoolExecutor

from accounts import toggle_staff
from django.contrib.auth.models import User
from django.db import IntegrityError, OperationalError, connection, transaction
from django.test import TestCase, TransactionTestCase

import quorlite
from django_app.models import Event, Order, place_orders
from quorlite.django import run_transaction


def run_in_threads(function, count):
    def run(_):
        try:
            function()
        finally:
            connection.close()

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(run, range(count)))


class TransactionTests(TransactionTestCase):
    def use_deferred_mode(self):
        options = connection.settings_dict["OPTIONS"]
        options["transaction_mode"] = "DEFERRED"
        connection.close()
        self.addCleanup(connection.close)
        self.addCleanup(options.pop, "transaction_mode")

    def check_increments(self, query):
        Event.objects.create(number=0)

        @transaction.atomic
        def increment():
            event = query.get()
            event.number += 1
            event.save()

        run_in_threads(increment, 20)
        self.assertEqual(Event.objects.get().number, 20)

    def test_atomic_takes_the_write_lock(self):
        self.check_increments(Event.objects.all())

    def test_select_for_update_takes_the_write_lock(self):
        self.use_deferred_mode()
        self.check_increments(Event.objects.select_for_update(of=["self"]))

    def test_select_for_update_accepts_every_argument(self):
        self.use_deferred_mode()
        for arguments in ({"nowait": True}, {"skip_locked": True}, {"no_key": True, "of": ["unknown"]}):
            with self.subTest(arguments):
                query = Event.objects.select_for_update(**arguments)
                Event.objects.all().delete()
                self.check_increments(query)
                # The SQLite backend does not require a transaction.
                self.assertEqual(query.get().number, 20)
                self.assertEqual(Event.objects.filter(pk__in=query[:1]).update(number=0), 1)

    def test_run_transaction_retries_a_conflict(self):
        self.use_deferred_mode()
        Event.objects.create(number=0)

        def add_one():
            event = Event.objects.get()
            if event.number == 0:
                run_in_threads(lambda: Event.objects.update(number=10), 1)
            with transaction.atomic():
                Event.objects.update(number=event.number + 1)

        run_transaction(add_one)
        self.assertEqual(Event.objects.get().number, 11)

    def test_failed_callback_does_not_repeat_a_committed_transaction(self):
        def fail():
            raise OperationalError from quorlite.RetryTransactionError()

        with self.assertRaises(OperationalError):
            run_transaction(lambda: (Event.objects.create(), transaction.on_commit(fail)))
        self.assertEqual(Event.objects.count(), 1)

    def test_documented_example(self):
        User.objects.create(username="ada")
        self.assertTrue(toggle_staff("ada"))
        with self.assertRaises(IntegrityError):
            User.objects.create(username="ada")

    def test_documented_concurrent_transaction_does_not_conflict(self):
        class Products:
            iterations = 0

            def __iter__(self):
                self.iterations += 1
                yield "tea"
                run_in_threads(lambda: place_orders(["coffee"]), 1)

        Order.objects.create(product="water")
        products = Products()
        (order,) = place_orders(products)
        self.assertEqual((products.iterations, Order.objects.count()), (1, 3))
        self.assertEqual(Order.objects.get(id=order.id).product, "tea")


class AdminTests(TestCase):
    def test_add_and_search(self):
        self.client.force_login(User.objects.create_superuser("ada"))
        self.assertRedirects(self.client.post("/admin/auth/group/add/", {"name": "Editors"}), "/admin/auth/group/")
        self.assertContains(self.client.get("/admin/auth/group/?q=edit"), "1 group")
