"""Runs the application against a throwaway node. The `quorlite_*` fixtures come with the `quorlite` package."""

import pytest
from alembic import command
from alembic.config import Config
from fastapi.testclient import TestClient

from bank.database import create_sessionmaker
from bank.main import app


@pytest.fixture(scope="session")
def migrated_database(quorlite_node, pytestconfig):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DATABASE_URL", quorlite_node.url.replace("http://", "quorlite://"))
        create_sessionmaker.cache_clear()
        config = Config(pytestconfig.rootpath / "alembic.ini")
        command.upgrade(config, "head")
        yield config


@pytest.fixture
def client(migrated_database, quorlite_url):
    """A client of the API, with two accounts. `quorlite_url` undoes the changes of each test."""
    with TestClient(app) as client:
        client.post("/accounts", json={"name": "ada", "balance": 100})
        client.post("/accounts", json={"name": "bob", "balance": 0})
        yield client
