"""Alembic's environment for sqlalchemy-libsql, which must disable foreign keys and begin in a single call."""

from alembic import context
from sqlalchemy import create_engine

engine = create_engine(context.config.get_main_option("sqlalchemy.url"))
with engine.begin() as connection:
    connection.connection.driver_connection.executescript("PRAGMA foreign_keys=OFF; BEGIN IMMEDIATE")
    context.configure(connection=connection, render_as_batch=True)
    context.run_migrations()
    if violations := connection.exec_driver_sql("PRAGMA foreign_key_check").all():
        raise RuntimeError(f"foreign key violations: {violations}")
