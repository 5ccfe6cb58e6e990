"""The differences in features from Django's SQLite backend, which also consults the version of the local SQLite."""

from django.db.backends.sqlite3 import features as sqlite


class DatabaseFeatures(sqlite.DatabaseFeatures):
    # `SELECT … FOR UPDATE` locks the whole database, which covers whatever `of` and `no_key` select.
    has_select_for_update = True
    has_select_for_update_of = True
    has_select_for_no_key_update = True
    test_db_allows_multiple_connections = True
    can_alter_table_drop_column = True
    can_return_columns_from_insert = True
    supports_json_field = True
    supports_aggregate_order_by_clause = True
    supports_uuid7_function = True
    # Django sizes its batches with this number. The server allows 32,766 parameters, but a batch of that size can
    # easily exceed the request limit of 32 MiB.
    max_query_params = 999
