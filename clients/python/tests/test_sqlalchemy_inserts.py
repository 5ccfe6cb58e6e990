"""`add_all` inserts objects with automatic keys in batches, and gives each object the key of its own row."""

import asyncio
import sqlite3

import pytest
from sqlalchemy import create_engine, event, exc, func, insert, select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from support import is_write_lock_free

TABLE = "CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT, position INTEGER)"


class Base(DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "item"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    position: Mapped[int | None]


INSERT = insert(Item.__table__).returning(Item.id, Item.name, Item.position, sort_by_parameter_order=True)


@pytest.fixture
def url(quorlite_url):
    return quorlite_url.replace("http", "quorlite")


@pytest.fixture
def engine(url):
    engine = create_engine(url)
    yield engine
    engine.dispose()


def run_sql(engine, *statements):
    with engine.begin() as connection:
        for sql in statements:
            connection.exec_driver_sql(sql)


def record_verbs(engine):
    verbs = []
    event.listen(engine, "before_cursor_execute", lambda _db, _cursor, sql, *_: verbs.append(sql.split()[0]))
    return verbs


def add_items(session, names):
    """Inserts the objects, and checks that each has the key of its row."""
    items = [Item(name=name) for name in names]
    session.add_all(items)
    session.flush()
    stored = dict(session.execute(select(Item.id, Item.name)).all())
    assert [stored[item.id] for item in items] == names


def list_names(count):
    return [f"item {number}" for number in range(count)]


@pytest.mark.parametrize("level", ["READ COMMITTED", "SERIALIZABLE", "CONCURRENT"])
def test_objects_are_inserted_in_batches(engine, level):
    run_sql(engine, TABLE)
    verbs = record_verbs(engine)
    with Session(engine.execution_options(isolation_level=level)) as session, session.begin():
        add_items(session, list_names(3000))
    assert verbs == ["SAVEPOINT", "INSERT", "INSERT", "INSERT", "RELEASE", "SELECT"]


def test_objects_are_inserted_in_batches_with_asyncio(engine, url):
    async def add():
        async_engine = create_async_engine(url)
        verbs = record_verbs(async_engine.sync_engine)
        async with AsyncSession(async_engine) as session:
            await session.run_sync(add_items, list_names(10))
        await async_engine.dispose()
        return verbs.count("INSERT")

    run_sql(engine, TABLE)
    assert asyncio.run(add()) == 1


@pytest.mark.parametrize(("level", "count"), [("AUTOCOMMIT", 10), ("READ COMMITTED", 3)])
def test_no_savepoint_without_a_transaction_or_for_few_objects(engine, level, count):
    run_sql(engine, TABLE)
    verbs = record_verbs(engine)
    with Session(engine.execution_options(isolation_level=level)) as session:
        add_items(session, list_names(count))
    assert verbs == ["INSERT"] * count + ["SELECT"]


def test_random_keys_belong_to_their_objects(engine):
    run_sql(engine, TABLE, f"INSERT INTO item (id) VALUES ({2**63 - 3})")
    with Session(engine) as session:
        add_items(session, list_names(10))
        assert session.scalar(select(func.count(Item.id))) == 11


def test_objects_can_be_larger_than_a_request_in_total(engine):
    run_sql(engine, TABLE)
    with Session(engine) as session:
        session.add_all(Item(name="x" * 200_000) for _ in range(170))
        assert session.scalar(select(func.count(Item.id))) == 170


def test_savepoint_takes_the_write_lock_like_an_insert(engine, quorlite_url):
    run_sql(engine, TABLE)
    was_lock_free = []

    @event.listens_for(engine, "before_cursor_execute")
    def check_lock(_db, _cursor, sql, *_):
        if sql.startswith("INSERT"):
            was_lock_free.append(is_write_lock_free(quorlite_url))

    with Session(engine) as session:
        add_items(session, list_names(10))
    assert was_lock_free == [False]


def test_failed_batch_leaves_the_outer_transaction_usable(engine):
    run_sql(engine, TABLE, "CREATE UNIQUE INDEX by_name ON item (name)")
    with Session(engine) as session, session.begin():
        with pytest.raises(exc.IntegrityError), session.begin_nested():
            add_items(session, list_names(5) * 2)
        add_items(session, list_names(5))
    with Session(engine) as session:
        assert session.scalars(select(Item.name).order_by(Item.id)).all() == list_names(5)


NEXT_POSITION = select(func.count()).select_from(Item).scalar_subquery()


@pytest.mark.parametrize(
    ("schema", "statement", "values"),
    [
        pytest.param(
            "CREATE TRIGGER gap AFTER INSERT ON item WHEN new.name > '' BEGIN INSERT INTO item (name) VALUES (''); END",
            INSERT,
            {},
            id="gaps",
        ),
        pytest.param(
            "CREATE TRIGGER flush AFTER INSERT ON item WHEN new.name = 'item 0' BEGIN DELETE FROM item; END",
            INSERT,
            {},
            id="consecutive keys in another order",
        ),
        pytest.param(
            "CREATE TRIGGER skip BEFORE INSERT ON item WHEN new.name = 'item 2' BEGIN SELECT RAISE(IGNORE); END",
            INSERT,
            {},
            id="too few keys",
        ),
        pytest.param(f"DROP TABLE item; {TABLE.replace('INTEGER PRIMARY', 'INT PRIMARY')}", INSERT, {}, id="NULL keys"),
        pytest.param("", INSERT.values(position=NEXT_POSITION), {}, id="subquery"),
        pytest.param("", INSERT, {"id": None}, id="explicit NULL"),
    ],
)
def test_results_are_the_same_as_on_sqlite(engine, connect, schema, statement, values):
    def insert_rows(engine):
        rows = [{"name": name, **values} for name in list_names(5)]
        with engine.begin() as connection:
            result = connection.execute(statement.execution_options(preserve_rowcount=True), rows)
            return result.rowcount, result.all(), connection.execute(select(Item)).all()

    plain = sqlite3.connect(":memory:")
    for db in (plain, connect()):
        db.executescript(f"{TABLE}; INSERT INTO item (id, name) VALUES (4, 'old'); {schema}")
    plain_engine = create_engine("sqlite://", creator=lambda: plain)
    assert insert_rows(engine) == insert_rows(plain_engine)
    plain_engine.dispose()
