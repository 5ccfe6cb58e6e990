"""SQLAlchemy's dialect compliance suite."""

from sqlalchemy.testing import suite
from sqlalchemy.testing.suite import *  # noqa: F403


class ServerSideCursorsTest(suite.ServerSideCursorsTest):
    def _is_server_side(self, cursor):
        # The original method recognizes only SQLAlchemy's own drivers, by name.
        return cursor.server_side
