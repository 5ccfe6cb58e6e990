"""Provides the test database. A cluster has only one database, so tests need another cluster.

By default, that is an ephemeral node. If `TEST["NAME"]` is a URL, it is the cluster at that URL, which must be empty
or contain an earlier test database.
"""

import contextlib
import os
import sys
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.base.creation import BaseDatabaseCreation

import quorlite
from quorlite._settings import parse_settings
from quorlite.django._options import TEST_CLONES, is_url, make_driver_options, make_url
from quorlite.testing import EphemeralNode

# The `PRAGMA application_id` of a test database, "QTST". Only a database with this mark is ever emptied.
_TEST_APPLICATION_ID = 0x51545354

_TLS_OPTIONS = ("ca_cert", "client_cert", "client_key")

_nodes_by_url: dict[str, EphemeralNode] = {}


def check_not_testing(connection: BaseDatabaseWrapper) -> None:
    """Raises `OperationalError` if `manage.py test` is about to connect to the configured database.

    Django allows that, e.g. for a query at import time or in a plain `unittest.TestCase`.
    """
    program = os.path.basename(sys.argv[0]) if sys.argv else ""
    is_testing = sys.argv[1:2] == ["test"] and program in ("manage.py", "django-admin", "__main__.py")
    if is_testing and TEST_CLONES not in connection.settings_dict:
        raise quorlite.OperationalError(
            f"cannot use the configured database {connection.alias!r} during manage.py test; run queries only in "
            "subclasses of django.test.TestCase or TransactionTestCase, and not at import time"
        )


class DatabaseCreation(BaseDatabaseCreation):
    @staticmethod
    def is_in_memory_db(database_name: str) -> bool:
        return False

    def test_db_signature(self) -> Any:
        settings = self.connection.settings_dict
        if is_url(settings["TEST"]["NAME"]):
            return (settings["ENGINE"], settings["TEST"]["NAME"])
        return (settings["ENGINE"], settings["NAME"], settings["HOST"], settings["PORT"], settings["TEST"]["NAME"])

    def create_test_db(self, *args: Any, **kwargs: Any) -> str:
        # Django reads the name before it calls `_create_test_db`, but the URL of a node is known only once it runs.
        settings = self.connection.settings_dict
        self._configured_options = settings["OPTIONS"]
        self._test_url = settings["TEST"]["NAME"]
        # The name can be a path or ":memory:" for SQLite. With pytest-xdist, pytest-django sets "test_NAME_gw0".
        if not is_url(self._test_url):
            self._test_url = self._start_node().url
            settings["OPTIONS"] = {key: value for key, value in settings["OPTIONS"].items() if key not in _TLS_OPTIONS}
        return super().create_test_db(*args, **kwargs)

    def _get_test_db_name(self) -> str:
        return str(self._test_url)

    def _get_database_display_str(self, verbosity: int, database_name: str) -> str:
        # Omit the URL, which may contain a password.
        return repr(self.connection.alias)

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        if self._test_url not in _nodes_by_url:
            self._check_is_separate_cluster()
            with contextlib.closing(self._connect(self._test_url)) as db:
                self._check_is_disposable(db)
                if not keepdb:
                    _drop_everything(db)
                db.execute(f"PRAGMA application_id={_TEST_APPLICATION_ID}")
        # Django's `close()` does nothing inside `atomic()`, which would leave the configured database in use.
        self.connection.validate_no_atomic_block()
        self.connection.settings_dict[TEST_CLONES] = {}
        return self._get_test_db_name()

    def destroy_test_db(
        self, old_database_name: str | None = None, verbosity: int = 1, keepdb: bool = False, suffix: str | None = None
    ) -> None:
        settings = self.connection.settings_dict
        url = settings["NAME"] if suffix is None else settings[TEST_CLONES][suffix]
        # The data of an ephemeral node cannot be kept.
        super().destroy_test_db(old_database_name, verbosity, keepdb and url not in _nodes_by_url, suffix)
        if suffix is None:
            settings["OPTIONS"] = self._configured_options
            del settings[TEST_CLONES]

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        if test_database_name in _nodes_by_url:
            _nodes_by_url.pop(test_database_name).stop()
            return
        with contextlib.closing(self._connect(test_database_name)) as db:
            self._check_is_disposable(db)
            _drop_everything(db)

    def set_as_test_mirror(self, primary_settings_dict: dict[str, Any]) -> None:
        self.connection.close()
        # If no test uses the primary, Django has not created its test database.
        if TEST_CLONES in primary_settings_dict:
            keys = ("NAME", "USER", "PASSWORD", "OPTIONS", TEST_CLONES)
            self.connection.settings_dict.update({key: primary_settings_dict[key] for key in keys})

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        settings = self.connection.settings_dict
        if settings["NAME"] not in _nodes_by_url:
            raise ImproperlyConfigured(
                "Tests cannot run in parallel on one cluster. Remove --parallel or TEST['NAME']."
            )
        clone = self._start_node()
        clone.restore(_nodes_by_url[settings["NAME"]].backup())
        settings[TEST_CLONES][suffix] = clone.url

    def get_test_db_clone_settings(self, suffix: str) -> dict[str, Any]:
        settings = self.connection.settings_dict
        return {**settings, "NAME": settings[TEST_CLONES][suffix]} if TEST_CLONES in settings else settings

    def _start_node(self) -> EphemeralNode:
        try:
            node = EphemeralNode(self.connection.settings_dict["TEST"].get("FLAGS", ()))
        except RuntimeError as error:
            raise ImproperlyConfigured(
                f"Tests need their own Quorlite node: {error}. Alternatively, set "
                f"settings.DATABASES[{self.connection.alias!r}]['TEST']['NAME'] to the URL of a separate cluster."
            ) from None
        _nodes_by_url[node.url] = node
        return node

    def _connect(self, url: str) -> quorlite.Connection:
        options = make_driver_options(self.connection.settings_dict)
        options.update(foreign_keys=False, autocommit=True, consistency="linearizable", freshness=None)
        return quorlite.connect(url, **options)

    def _check_is_separate_cluster(self) -> None:
        urls = (make_url(self.connection.settings_dict), self._test_url)
        configured, test = (parse_settings(url, {}).cluster for url in urls)
        if configured.prefix == test.prefix and set(configured.addresses) & set(test.addresses):
            raise ImproperlyConfigured(
                f"settings.DATABASES[{self.connection.alias!r}]['TEST']['NAME'] names a node of the configured "
                "database. Use a separate cluster, or remove the setting to use an ephemeral node."
            )

    def _check_is_disposable(self, db: quorlite.Connection) -> None:
        # Different addresses can lead to the same cluster, so comparing the URLs is not enough.
        if _list_objects(db) and db.execute("PRAGMA application_id").fetchone() != (_TEST_APPLICATION_ID,):
            raise ImproperlyConfigured(
                f"The cluster in settings.DATABASES[{self.connection.alias!r}]['TEST']['NAME'] contains tables that "
                "were not created by a test run. Use an empty cluster, or remove the setting to use an ephemeral node."
            )


def _list_objects(db: quorlite.Connection) -> list[tuple[str, str]]:
    # Dropping a virtual table also drops its shadow tables.
    return db.execute(
        "SELECT iif(type = 'view', 'VIEW', 'TABLE'), name FROM pragma_table_list"
        r" WHERE schema = 'main' AND type != 'shadow' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'"
    ).fetchall()


def _drop_everything(db: quorlite.Connection) -> None:
    def drop(db: quorlite.Connection) -> None:
        for kind, name in _list_objects(db):
            quoted = name.replace('"', '""')
            db.execute(f'DROP {kind} "{quoted}"')
        db.execute("PRAGMA application_id=0")

    quorlite.run_transaction(db, drop)
