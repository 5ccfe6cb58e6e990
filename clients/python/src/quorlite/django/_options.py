"""Translates an entry of `settings.DATABASES` to the URL and the options of `quorlite.connect()`."""

from collections.abc import Mapping
from typing import Any

from django.core.exceptions import ImproperlyConfigured

from quorlite._settings import make_base_url

# A key of the settings that exists only while `NAME` is a test database. Its value maps the suffix of each clone to its
# URL. Django passes the settings on to other threads and to the workers of `--parallel`.
TEST_CLONES = "QUORLITE_TEST_CLONES"

# The parts of a URL for which Django has no setting. They have the same names in a SQLAlchemy URL.
_URL_OPTIONS = ("host", "tls", "prefix")
# Django's SQLite backend passes these to `sqlite3.connect()`. They select a file and a subclass of its connection.
_IGNORED_OPTIONS = ("database", "factory")
_BACKEND_OPTIONS = ("transaction_mode", "init_command", *_URL_OPTIONS, *_IGNORED_OPTIONS)


def is_url(name: object) -> bool:
    """Returns whether a `NAME` is the URL of a cluster, and not e.g. the path of a SQLite file."""
    return isinstance(name, str) and name.startswith(("http://", "https://"))


def make_url(settings: Mapping[str, Any]) -> str:
    """Returns the URL of the cluster, which is either in `NAME` or made from `HOST` and `PORT`."""
    name, options = str(settings["NAME"] or ""), settings["OPTIONS"]
    # As in the SQLite backend, `NAME` overrides `HOST` and `PORT`. Ignoring an option such as `tls` would be unsafe,
    # except during tests, when the options still describe the configured database.
    if is_url(name) and (TEST_CLONES in settings or not any(option in options for option in _URL_OPTIONS)):
        return name
    if name or not (settings["HOST"] or settings["PORT"]):
        raise ImproperlyConfigured(
            "settings.DATABASES is improperly configured. Either set only NAME, to a URL such as "
            "'http://db1:4001,db2:4001', or set HOST and PORT and leave NAME empty. A cluster has only one database, "
            "so DATABASE_URL must not contain a database name."
        )
    other_hosts = options.get("host", ())
    return make_base_url(
        settings["HOST"] or "localhost",
        settings["PORT"],
        other_hosts=[other_hosts] if isinstance(other_hosts, str) else other_hosts,
        tls=options.get("tls", False),
        prefix=str(options.get("prefix", "")),
    )


def make_driver_options(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the keyword arguments for `connect()`. A `PASSWORD` without a `USER` is a token."""
    options = {name: value for name, value in settings["OPTIONS"].items() if name not in _BACKEND_OPTIONS}
    if settings["USER"]:
        options.update(user=settings["USER"], password=settings["PASSWORD"])
    elif settings["PASSWORD"]:
        options.update(token=settings["PASSWORD"])
    return options
