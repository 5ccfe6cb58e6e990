"""Reads the schema, e.g. for `manage.py inspectdb`."""

from typing import Any

from django.db.backends.base.introspection import TableInfo
from django.db.backends.sqlite3 import introspection as sqlite


class DatabaseIntrospection(sqlite.DatabaseIntrospection):
    def get_table_list(self, cursor: Any) -> list[TableInfo]:
        """Omits the server's system tables, and the history of `quorlite migrate`."""
        tables = super().get_table_list(cursor)
        return [each for each in tables if not each.name.startswith("sqlite_") and each.name != "quorlite_migrations"]
