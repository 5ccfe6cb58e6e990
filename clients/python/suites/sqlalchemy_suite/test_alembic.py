"""Alembic's suite for third-party dialects, unmodified."""

from alembic.testing.suite import *  # noqa: F403
