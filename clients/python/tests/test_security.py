"""TLS, mutual TLS, passwords and tokens."""

import logging
import traceback

import pytest
from secure_node import PASSWORD, TOKEN
from sqlalchemy import NullPool, create_engine

import quorlite


def test_credentials(connect_any, secure_node, tls):
    address = secure_node.address
    for url, options in [
        (f"https://{address}", {"user": "ada", "password": PASSWORD}),
        (f"https://ada:p%40ss%3A%2F%C3%A9@{address}", {}),
        (f"https://{address}", {"token": f"{TOKEN}\n"}),
        (f"https://:{TOKEN}@{address}", {}),
    ]:
        db = connect_any(url, **tls, **options)
        assert db.execute("SELECT length(?)", (bytes(1_000_000),)).fetchone() == (1_000_000,)


@pytest.mark.parametrize("credentials", [{}, {"user": "ada", "password": "hunter2"}, {"token": "hunter2"}])
def test_wrong_credentials(connect_any, secure_node, tls, credentials, caplog):
    caplog.set_level(logging.DEBUG)
    with pytest.raises(quorlite.OperationalError, match=r"401.*check the user") as raised:
        connect_any(f"https://{secure_node.address}", **tls, **credentials)
    assert "hunter2" not in "".join(traceback.format_exception(raised.value)) + caplog.text


def test_missing_permission(connect, secure_node, tls):
    db = connect(f"https://reader:{TOKEN}@{secure_node.address}", **tls)
    assert TOKEN not in repr(db)
    with pytest.raises(quorlite.DatabaseError, match="execute"):
        db.execute("CREATE TABLE t (n)")
    assert db.execute("SELECT 1").fetchone() == (1,)


@pytest.mark.parametrize(
    ("omitted", "message"), [(["ca_cert"], "certificate verify failed"), (["client_cert", "client_key"], "TLS options")]
)
def test_missing_certificate(connect_any, secure_node, tls, omitted, message):
    options = {name: path for name, path in tls.items() if name not in omitted}
    with pytest.raises(quorlite.UnavailableError, match=message):
        connect_any(f"https://{secure_node.address}", token=TOKEN, **options)


def test_host_name_is_verified(connect_any, secure_node, tls):
    # The node listens on this address too, but its certificate does not contain it.
    with pytest.raises(quorlite.UnavailableError, match="mismatch"):
        connect_any(f"https://127.0.0.2:{secure_node.port}", token=TOKEN, **tls)


def test_sqlalchemy_url(secure_node, tls):
    query = "&".join(f"{name}={path}" for name, path in tls.items())
    engine = create_engine(f"quorlite://:{TOKEN}@{secure_node.address}?tls=true&{query}", poolclass=NullPool)
    with engine.connect() as connection:
        assert connection.exec_driver_sql("SELECT 1").scalar() == 1
    assert TOKEN not in repr(engine)
