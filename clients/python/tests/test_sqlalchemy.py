"""Concurrency and migrations with SQLAlchemy. The compliance suites are in ../suites."""

import asyncio
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from alembic import command
from alembic.config import Config
from sqlalchemy import NullPool, create_engine, event, exc, func, inspect, select, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker
from support import NUMBERS, is_write_lock_free, read_example_file, wait_for_free_write_lock

import quorlite
from quorlite.sqlalchemy import run_async_transaction, run_transaction


class Base(DeclarativeBase):
    pass


class Counter(Base):
    __tablename__ = "counter"
    id: Mapped[int] = mapped_column(primary_key=True)
    value: Mapped[int] = mapped_column(default=0)


@pytest.fixture
def url(quorlite_url):
    return quorlite_url.replace("http", "quorlite")


@pytest.fixture
def engine(url):
    engine = create_engine(url)
    yield engine
    engine.dispose()


@pytest.fixture
def sessions(engine):
    Base.metadata.create_all(engine)
    sessions = sessionmaker(engine)
    with sessions.begin() as session:
        session.add_all([Counter(id=1), Counter(id=2)])
    return sessions


def read_values(sessions):
    with sessions() as session:
        return session.scalars(select(Counter.value).order_by(Counter.id)).all()


def test_duplicate_key_is_an_integrity_error(sessions):
    with pytest.raises(exc.IntegrityError, match="UNIQUE"), sessions.begin() as session:
        session.add(Counter(id=1))


@pytest.mark.parametrize("reads_first", [False, True])
def test_for_update_loses_no_increment(sessions, reads_first):
    def increment(_):
        with sessions.begin() as session:
            if reads_first:
                session.get(Counter, 2)
            session.scalars(select(Counter).filter_by(id=1).limit(1).with_for_update()).one().value += 1

    with ThreadPoolExecutor(8) as threads:
        list(threads.map(increment, range(40)))
    assert read_values(sessions) == [40, 0]


def test_sessions_in_one_thread_are_isolated(sessions):
    with sessions() as writer, sessions() as reader:
        writer.add(Counter(id=3))
        writer.flush()
        assert reader.get(Counter, 3) is None
        reader.commit()
    assert read_values(sessions) == [0, 0]


def test_reads_before_the_first_write_run_outside_a_transaction(sessions):
    # Neither of these may leave the pooled connection serializable.
    run_transaction(sessions, lambda session: session.connection(), lock=False)
    with sessions() as session:
        session.connection(execution_options={"isolation_level": "SERIALIZABLE"})
    with sessions.begin() as slow:
        total = select(func.sum(Counter.value))
        assert slow.scalar(total) == 0
        with sessions.begin() as fast:
            fast.get(Counter, 1).value = 10
        assert slow.scalar(total) == 10
        slow.execute(text("BEGIN IMMEDIATE"))
        slow.add(Counter(id=3))
    assert read_values(sessions) == [10, 0, 0]


@pytest.mark.parametrize(
    "sql", ["DROP TABLE counter", "WITH c AS (SELECT 3, 3) INSERT INTO counter SELECT * FROM c", "PRAGMA write_lock"]
)
def test_other_statements_begin_a_transaction(sessions, quorlite_url, sql):
    with sessions() as session:
        session.get(Counter, 1)
        session.execute(text(sql))
        assert not is_write_lock_free(quorlite_url)
    assert read_values(sessions) == [0, 0]


def test_isolation_level_in_the_url(url):
    for query, options, level in [
        ("", {}, "READ COMMITTED"),
        ("?isolation_level=serializable", {}, "SERIALIZABLE"),
        ("?isolation_level=SERIALIZABLE", {"isolation_level": "READ COMMITTED"}, "READ COMMITTED"),
    ]:
        with create_engine(url + query, poolclass=NullPool, **options).connect() as connection:
            connection.execute(text("SELECT 1"))
            assert connection.get_isolation_level() == level
            assert connection.connection.in_transaction == (level == "SERIALIZABLE")
    with pytest.raises(exc.ArgumentError, match="SERIALIZABLE"):
        create_engine(f"{url}?isolation_level=SNAPSHOT").connect()


def test_serializable_read_takes_no_lock_and_stale_write_fails(engine, sessions, quorlite_url):
    with sessions(bind=engine.execution_options(isolation_level="SERIALIZABLE")) as slow:
        counter = slow.get(Counter, 1)
        assert is_write_lock_free(quorlite_url)
        with sessions.begin() as fast:
            fast.get(Counter, 1).value += 10
        counter.value += 1
        with pytest.raises(exc.OperationalError) as raised:
            slow.commit()
    assert isinstance(raised.value.orig, quorlite.RetryTransactionError)
    assert read_values(sessions) == [10, 0]


def test_run_transaction_retries_a_conflict(sessions):
    def add_one(session):
        counter = session.get(Counter, 1)
        if counter.value == 0:
            with sessions.begin() as other:
                other.get(Counter, 1).value = 10
        counter.value += 1

    run_transaction(sessions, add_one, lock=False)
    assert read_values(sessions) == [11, 0]


@pytest.mark.parametrize("lock", [False, True])
def test_run_transaction_rejects_autocommit(engine, sessions, lock):
    def add_counter(session):
        session.add(Counter(id=3))

    autocommit = engine.execution_options(isolation_level="AUTOCOMMIT")
    with pytest.raises(exc.InvalidRequestError, match="AUTOCOMMIT"):
        run_transaction(sessionmaker(autocommit), add_counter, lock=lock)
    assert read_values(sessions) == [0, 0]
    run_transaction(sessions, add_counter, lock=lock)
    assert read_values(sessions) == [0, 0, 0]


@pytest.mark.parametrize("lock", [False, True])
def test_run_async_transaction_rejects_autocommit(url, sessions, lock):
    async def add_counter(session):
        session.add(Counter(id=3))

    async def main():
        engine = create_async_engine(url, isolation_level="AUTOCOMMIT", poolclass=NullPool)
        await run_async_transaction(async_sessionmaker(engine), add_counter, lock=lock)

    with pytest.raises(exc.InvalidRequestError, match="AUTOCOMMIT"):
        asyncio.run(main())
    assert read_values(sessions) == [0, 0]


def test_savepoint_as_the_first_statement_does_not_commit(sessions):
    with sessions() as session:
        with session.begin_nested():
            session.add(Counter(id=3))
        session.rollback()
    assert read_values(sessions) == [0, 0]


def test_failed_commit_does_not_leak_into_the_pool(engine, sessions, quorlite_url):
    with engine.begin() as connection:
        connection.exec_driver_sql("CREATE TABLE child (parent REFERENCES counter DEFERRABLE INITIALLY DEFERRED)")
    with engine.connect() as connection:
        connection.exec_driver_sql("INSERT INTO child VALUES (9)")
        with pytest.raises(exc.IntegrityError):
            connection.commit()
    assert is_write_lock_free(quorlite_url)


def test_autocommit_is_reset_by_the_pool(engine, sessions):
    for options, value in (({"isolation_level": "AUTOCOMMIT"}, 1), ({}, 2)):
        with engine.connect().execution_options(**options) as connection:
            connection.execute(text("UPDATE counter SET value = :value"), {"value": value})
    assert read_values(sessions) == [1, 1]


@pytest.mark.parametrize("invalid_url", ["quorlite://localhost/app", "quorlite:///main"])
def test_other_database_name_or_missing_host_is_rejected(invalid_url):
    with pytest.raises(exc.ArgumentError, match="a host, and either no database name or main"):
        create_engine(invalid_url)


@pytest.mark.parametrize("prefix", ["", "sqlite+"])
def test_database_name_main_is_accepted(prefix, url):
    with create_engine(f"{prefix}{url}/main", poolclass=NullPool).connect() as connection:
        assert connection.scalar(text("SELECT 1")) == 1


def test_host_parameter_can_be_a_list():
    engine = create_engine("quorlite://a/main?host=b,c:4011")
    assert engine.dialect.create_connect_args(engine.url)[0] == ["http://a:4001,b:4001,c:4011/?"]


def test_url_names_hosts_and_a_path_prefix():
    engine = create_engine("quorlite://a?host=b&host=c:443&tls=true&prefix=/db/main/&timeout=1")
    assert engine.dialect.create_connect_args(engine.url)[0] == ["https://a:4001,b:4001,c:443/db/main?timeout=1"]


def register_functions(connection, _):
    with pytest.warns(RuntimeWarning, match="built-in function regexp"):
        connection.create_function("REGEXP", 2, lambda pattern, text: False)
    with pytest.warns(RuntimeWarning, match="built-in function percentile"):
        connection.create_aggregate("percentile", 2, object)
    connection.create_function("twice", 1, lambda n: 2 * n, deterministic=True)
    connection.create_window_function("running", 1, object)
    connection.create_collation("reversed", lambda a, b: 0)


def test_sqlite_scheme_adopts_the_clusters_foreign_keys(make_cluster):
    (node,) = make_cluster(1).start().nodes
    url = f"sqlite+quorlite://127.0.0.1:{node.http_port}"
    engine, disabled = (create_engine(url + query, poolclass=NullPool) for query in ("", "?foreign_keys=false"))
    with engine.connect() as earlier:
        assert node.request("POST", "/quorlite/settings", {"foreign_keys": True}).status == 200
        with engine.connect() as later, disabled.connect() as explicit:
            values = [each.exec_driver_sql("PRAGMA foreign_keys").scalar() for each in (earlier, later, explicit)]
    assert values == [0, 1, 0]


@pytest.mark.parametrize(("query", "foreign_keys"), [("", 0), ("?foreign_keys=true", 1)])
def test_sqlite_scheme(url, query, foreign_keys):
    def check(connection):
        assert connection.exec_driver_sql("SELECT 'ab' REGEXP '^a', percentile(7, 50)").one() == (1, 7)
        assert connection.exec_driver_sql("PRAGMA foreign_keys").scalar() == foreign_keys
        with pytest.raises(exc.OperationalError, match="as an extension"):
            connection.exec_driver_sql("SELECT twice(1)")

    async def check_async():
        engine = create_async_engine(f"sqlite+{url}{query}", poolclass=NullPool)
        event.listen(engine.sync_engine, "connect", register_functions)
        async with engine.connect() as connection:
            await connection.run_sync(check)

    engine = create_engine(f"sqlite+{url}{query}", poolclass=NullPool)
    event.listen(engine, "connect", register_functions)
    with engine.connect() as connection:
        check(connection)
    asyncio.run(check_async())


def test_asyncio(url, sessions, quorlite_url):
    async def increment(session):
        (await session.get(Counter, 1, with_for_update=True)).value += 1

    async def is_in_transaction_after_a_read(session):
        await session.get(Counter, 1)
        return (await (await session.connection()).get_raw_connection()).driver_connection.in_transaction

    async def run_forever(session):
        await increment(session)
        await session.execute(text(f"SELECT count(*) FROM ({NUMBERS.replace('?', '-1')})"))

    async def main():
        engine = create_async_engine(url, pool_pre_ping=True)
        make_session = async_sessionmaker(engine)
        assert await run_async_transaction(make_session, is_in_transaction_after_a_read, lock=False)
        async with make_session() as session:
            assert not await is_in_transaction_after_a_read(session)
        await asyncio.gather(*(run_async_transaction(make_session, increment, lock=False) for _ in range(20)))
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(run_async_transaction(make_session, run_forever), 0.5)
        await asyncio.to_thread(wait_for_free_write_lock, quorlite_url)
        autocommit = engine.execution_options(isolation_level="AUTOCOMMIT")
        async with autocommit.connect() as connection, connection.stream(text(NUMBERS.replace("?", "-1"))) as rows:
            assert len(await rows.fetchmany(10_000)) == 10_000
        await engine.dispose()

    asyncio.run(main())
    assert read_values(sessions) == [20, 0]


def create_alembic_project(directory, url, revisions):
    config = Config(directory / "alembic.ini")
    config.set_main_option("script_location", str(directory / "migrations"))
    command.init(config, str(directory / "migrations"))
    for number, body in enumerate(revisions, 1):
        header = f"revision, down_revision = '{number}', {str(number - 1) if number > 1 else None!r}"
        code = f"import sqlalchemy as sa\nfrom alembic import op\n{header}\ndef upgrade():{body}"
        (directory / "migrations" / "versions" / f"{number}.py").write_text(code)
    # Without a file, the default env.py leaves the logging configuration alone.
    config = Config()
    config.set_main_option("script_location", str(directory / "migrations"))
    config.set_main_option("sqlalchemy.url", url)
    return config


CREATE_TABLES = """
    op.create_table("users", sa.Column("id", sa.Integer, primary_key=True), sa.Column("email", sa.Text))
    op.create_table("posts", sa.Column("author", sa.Integer, sa.ForeignKey("users.id", ondelete="CASCADE")))
    op.execute("INSERT INTO users VALUES (1, 'ada')")
    op.execute("INSERT INTO posts VALUES (1)")
"""
REBUILD_USERS = """
    with op.batch_alter_table("users") as batch:
        batch.alter_column("email", nullable=False)
"""


def test_alembic_default_environment_rolls_back_a_failed_revision(tmp_path, url, engine, quorlite_db):
    config = create_alembic_project(tmp_path, url, [CREATE_TABLES, REBUILD_USERS])
    with pytest.raises(exc.DatabaseError, match="foreign"):
        command.upgrade(config, "head")
    assert inspect(engine).get_table_names() == ["alembic_version", "posts", "users"]
    assert quorlite_db.execute("SELECT * FROM alembic_version, posts").fetchall() == [("1", 1)]


def test_alembic_documented_environment_rebuilds_a_referenced_table(tmp_path, url, engine, quorlite_db):
    config = create_alembic_project(tmp_path, url, [CREATE_TABLES, REBUILD_USERS, ' op.execute("DELETE FROM users")'])
    (tmp_path / "migrations" / "env.py").write_text(read_example_file("docs/guides/schema-migrations.md", "env.py"))
    command.upgrade(config, "2")
    with pytest.raises(exc.IntegrityError, match="row 1 of posts"):
        command.upgrade(config, "3")
    assert not inspect(engine).get_columns("users")[1]["nullable"]
    assert quorlite_db.execute("SELECT * FROM alembic_version, posts, users").fetchall() == [("2", 1, 1, "ada")]
