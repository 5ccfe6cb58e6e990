"""Fixtures that run tests against a throwaway node. pytest loads them automatically."""

from collections.abc import Iterator, Sequence

import pytest

import quorlite
from quorlite.testing import EphemeralNode


@pytest.fixture(scope="session")
def quorlite_flags() -> Sequence[str]:
    """Additional flags for `quorlited`. Override this fixture to set any, e.g. `["-extensions=vec"]`."""
    return ()


@pytest.fixture(scope="session")
def quorlite_node(quorlite_flags: Sequence[str]) -> Iterator[EphemeralNode]:
    """A node for the whole test session. What a session fixture writes to it is visible to all tests."""
    with EphemeralNode(quorlite_flags) as node:
        yield node


@pytest.fixture
def quorlite_url(quorlite_node: EphemeralNode) -> Iterator[str]:
    """The URL of the node. After the test, the database is restored to its state before the test."""
    backup = quorlite_node.backup()
    yield quorlite_node.url
    quorlite_node.restore(backup)


@pytest.fixture
def quorlite_db(quorlite_url: str) -> Iterator[quorlite.Connection]:
    """A connection to `quorlite_url`."""
    connection = quorlite.connect(quorlite_url)
    yield connection
    connection.close()
