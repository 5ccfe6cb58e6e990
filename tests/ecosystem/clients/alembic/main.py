"""Runs Alembic with sqlalchemy-libsql, and rebuilds a table that other rows reference."""

import pathlib
import sys
import tempfile

import sqlalchemy
from alembic import command
from alembic.config import Config

from cluster_link import single_node, three

ENV_PY = pathlib.Path(__file__).with_name("env.py").read_text()

# The body of each revision's `upgrade` function.
REVISIONS = [
    """
    op.create_table("users", sa.Column("id", sa.Integer, primary_key=True), sa.Column("email", sa.Text))
    op.create_table("posts", sa.Column("author", sa.Integer, sa.ForeignKey("users.id", ondelete="CASCADE")))
    op.execute("INSERT INTO users VALUES(1, 'ada'), (2, 'bob')")
    op.execute("INSERT INTO posts VALUES(1), (2)")
    """,
    """
    with op.batch_alter_table("users") as batch:
        batch.alter_column("email", nullable=False)
    """,
    """
    with op.batch_alter_table("users") as batch:
        batch.drop_column("email")
    op.execute("DELETE FROM users WHERE id = 1")
    """,
]


def create_project(directory, url):
    (directory / "env.py").write_text(ENV_PY)
    (directory / "versions").mkdir()
    for number, body in enumerate(REVISIONS, 1):
        previous = str(number - 1) if number > 1 else None
        header = (
            f"import sqlalchemy as sa\nfrom alembic import op\nrevision, down_revision = '{number}', {previous!r}\n"
        )
        (directory / "versions" / f"{number}.py").write_text(f"{header}def upgrade():{body}")
    config = Config()
    config.set_main_option("script_location", str(directory))
    config.set_main_option("sqlalchemy.url", url)
    return config


def check_second_revision(engine):
    inspector = sqlalchemy.inspect(engine)
    assert inspector.get_table_names() == ["alembic_version", "posts", "users"]
    assert not inspector.get_columns("users")[1]["nullable"]
    with engine.connect() as connection:
        query = "SELECT version_num, email FROM alembic_version, posts JOIN users ON id = author ORDER BY id"
        assert connection.exec_driver_sql(query).all() == [("2", "ada"), ("2", "bob")]


for address in (single_node(), three()[1]):
    url = f"sqlite+libsql://{address}?secure=false"
    engine = sqlalchemy.create_engine(url)
    with tempfile.TemporaryDirectory() as directory:
        config = create_project(pathlib.Path(directory), url)
        command.upgrade(config, "1")
        command.upgrade(config, "2")
        check_second_revision(engine)
        try:
            command.upgrade(config, "3")
            sys.exit("a revision that violates a foreign key was committed")
        except RuntimeError as error:
            assert "foreign key" in str(error), error
        check_second_revision(engine)
    # The rebuilt table is still the parent, and other connections enforce foreign keys.
    with engine.begin() as connection:
        connection.exec_driver_sql("DELETE FROM users WHERE id = 1")
        assert connection.exec_driver_sql("SELECT author FROM posts").all() == [(2,)]
