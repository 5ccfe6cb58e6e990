"""Selects the parts of the compliance suite that apply."""

from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements


class Requirements(SuiteRequirements):
    # In SQLite, a schema is an attached database. Quorlite does not support ATTACH.
    schemas = property(lambda _: exclusions.closed())
