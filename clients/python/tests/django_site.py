"""Runs Django inside the test process, with databases that each test adds."""

import contextlib
import types

import django
from django.conf import settings
from django.core import signals
from django.db import connections

URLS = types.ModuleType("urls")

settings.configure(
    DATABASES={},
    INSTALLED_APPS=["django.contrib.contenttypes"],
    ROOT_URLCONF=URLS,
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="test",
)
django.setup()


@contextlib.contextmanager
def add_database(alias, url, **options):
    """Yields the connection of the current thread."""
    database = {"ENGINE": "quorlite.django", "NAME": url, "CONN_MAX_AGE": None, "OPTIONS": options}
    connections.settings[alias] = connections.configure_settings({"default": database})["default"]
    connection = connections[alias]
    try:
        connection.ensure_connection()
        yield connection
    finally:
        connection.close()
        del connections[alias], connections.settings[alias]


@contextlib.contextmanager
def serve_request():
    signals.request_started.send(sender=None)
    try:
        yield
    finally:
        signals.request_finished.send(sender=None)


def run(connection, sql):
    """Runs `sql`, and returns the first value of its result."""
    with connection.cursor() as cursor:
        row = cursor.execute(sql).fetchone()
    return row and row[0]
