"""Runs all pending revisions in one transaction."""

from alembic import context
from sqlalchemy import NullPool, create_engine

from bank.database import read_database_url
from bank.models import Base
from quorlite.sqlalchemy import migration_transaction

engine = create_engine(read_database_url(), poolclass=NullPool)
with engine.connect() as connection, migration_transaction(connection):
    context.configure(connection=connection, target_metadata=Base.metadata, render_as_batch=True)
    context.run_migrations()
