"""SQLAlchemy's ORM with its dialect for libSQL."""

from sqlalchemy import ForeignKey, QueuePool, String, create_engine, inspect, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from cluster_link import SCHEME, TOKEN, single_node, three


def expect_error(call, *parts):
    """Checks that `call` raises an error whose message contains all of `parts`."""
    try:
        call()
    except Exception as error:
        assert all(part in str(error) for part in parts), error
        return
    raise AssertionError(f"no error with {parts}")


class Base(DeclarativeBase):
    pass


class Owner(Base):
    __tablename__ = "owner"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(String(30), unique=True)
    pets: Mapped[list["Pet"]] = relationship(back_populates="owner", cascade="all, delete-orphan")


class Pet(Base):
    __tablename__ = "pet"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    owner_id: Mapped[int] = mapped_column(ForeignKey("owner.id"))
    owner: Mapped[Owner] = relationship(back_populates="pets")


def sqlalchemy(address):
    secure = "true" if SCHEME == "https" else "false"
    engine = create_engine(f"sqlite+libsql://{address}?secure={secure}", connect_args={"auth_token": TOKEN})
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        session.add(Owner(name="ada", pets=[Pet(name="Rex"), Pet(name="Tom")]))
        session.commit()
        ada = session.scalars(select(Owner).where(Owner.name == "ada")).one()
        assert [pet.name for pet in ada.pets] == ["Rex", "Tom"]
        session.add(Owner(name="ada"))
        expect_error(session.commit, "UNIQUE constraint failed: owner.name")
        session.rollback()
        session.delete(session.scalars(select(Owner)).one())
        session.commit()
        assert session.scalars(select(Pet)).all() == []
    assert {column["name"] for column in inspect(engine).get_columns("pet")} == {"id", "name", "owner_id"}
    engine.dispose()


def check_documented_settings(address):
    """Checks the advice of the Python page: BEGIN IMMEDIATE works, and QueuePool keeps a thread's sessions apart."""
    engine = create_engine(f"sqlite+libsql://{address}?secure=false", poolclass=QueuePool)
    with engine.begin() as connection:
        connection.exec_driver_sql("CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER)")
        connection.exec_driver_sql("INSERT INTO account VALUES (1, 100)")
    with engine.begin() as connection:
        connection.exec_driver_sql("BEGIN IMMEDIATE")
        balance = connection.exec_driver_sql("SELECT balance FROM account WHERE id = 1").scalar()
        connection.exec_driver_sql("UPDATE account SET balance = ? WHERE id = 1", (balance + 10,))
    with engine.connect() as first, engine.connect() as second:
        first.exec_driver_sql("DELETE FROM account")
        assert second.exec_driver_sql("SELECT balance FROM account").all() == [(110,)]


for address in (single_node(), three()[1]):
    sqlalchemy(address)
if SCHEME == "http":
    check_documented_settings(single_node())
