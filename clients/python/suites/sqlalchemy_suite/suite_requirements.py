"""Selects the parts of the suites that apply."""

from alembic.testing.requirements import SuiteRequirements as AlembicRequirements
from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements

# Features that the suites do not test unless a dialect declares them.
OPTIONAL_FEATURES = """
    autocommit autocommit_isolation boolean_col_expressions check_constraint_reflection computed_columns
    computed_columns_reflect_persisted computed_columns_stored computed_columns_virtual ctes ctes_with_update_delete
    date_historic datetime_historic except_ fk_deferrable fk_deferrable_is_reflected fk_initially
    fk_ondelete_is_reflected fk_onupdate_is_reflected infinity_floats intersect isolation_level json_type
    nullsordering reflects_pk_names regexp_match savepoints server_defaults tuple_in unicode_ddl update_from views
    window_functions
"""


class Requirements(AlembicRequirements, SuiteRequirements):
    # In SQLite, a schema is an attached database. Quorlite does not support ATTACH.
    schemas = property(lambda _: exclusions.closed())

    # These tests create a TEMP table in the setup of a large test class, and use it in later transactions. They run on
    # SQLite, and count as failures. Without this exclusion, the whole class would fail in its setup.
    temp_table_reflection = property(lambda _: exclusions.skip_if(lambda config: config.db.url.host is not None))

    def get_isolation_levels(self, config):
        return {"default": "READ COMMITTED", "supported": config.db.dialect.get_isolation_level_values(None)}


for feature in OPTIONAL_FEATURES.split():
    setattr(Requirements, feature, property(lambda _: exclusions.open()))
