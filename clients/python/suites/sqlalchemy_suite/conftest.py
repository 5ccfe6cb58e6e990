"""Loads SQLAlchemy's pytest plugin, which runs the suites against the database given with --dburi."""

import pytest

pytest.register_assert_rewrite("sqlalchemy.testing.assertions")

import sqlalchemy.dialects.sqlite.provision  # noqa: E402, F401
from sqlalchemy.testing import provision  # noqa: E402
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: E402, F403


@provision.post_configure_engine.for_db("sqlite")
def skip_attach(_url, _engine, _follower_ident):
    """Replaces SQLAlchemy's setup for SQLite, which attaches a second database to each connection."""


for hook in (provision.temp_table_keyword_args, provision.upsert):
    hook.for_db("quorlite")(hook.fns["sqlite"])
