"""The connection to the cluster."""

import functools
import os

from sqlalchemy import create_engine
from sqlalchemy.orm import Session, sessionmaker


def read_database_url() -> str:
    """Returns `DATABASE_URL`, e.g. `quorlite://db1:4001?host=db2:4001&host=db3:4001`."""
    return os.environ.get("DATABASE_URL", "quorlite://localhost:4001")


@functools.cache
def create_sessionmaker() -> sessionmaker[Session]:
    """Returns the session factory of this process. The driver handles failover, so the engine needs no options."""
    return sessionmaker(create_engine(read_database_url()), expire_on_commit=False)
