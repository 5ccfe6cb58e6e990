"""Selects the parts of the compliance suite that apply."""

from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements


class Requirements(SuiteRequirements):
    # In SQLite, a schema is an attached database. Quorlite does not support ATTACH.
    schemas = property(lambda _: exclusions.closed())

    # These tests create a TEMP table in the setup of a large test class, and use it in later transactions. They run on
    # the local file, and are listed in KNOWN_FAILURES. Without this exclusion, the whole class would fail in its setup.
    temp_table_reflection = property(lambda _: exclusions.skip_if(lambda config: config.db.url.host is not None))
