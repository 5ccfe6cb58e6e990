"""The interface between the protocol core, which performs no I/O, and the two transports.

The core is written as generators. A generator yields an effect, such as `Receive`. The transport performs the effect,
and sends its result or throws its exception into the generator. `_blocking` does this with blocking sockets and
`_asyncio` with an event loop, so both APIs share all protocol logic.

A transport also throws `KeyboardInterrupt` and `CancelledError` into the generator. While it handles one of those, a
generator may yield only `Spawn`.
"""

import ssl
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, Protocol, TypeVar

from quorlite._settings import Address

T = TypeVar("T")


class Channel(Protocol):
    """A TCP or TLS connection."""

    # The IP address of the other end.
    peer_ip: str

    def is_reusable(self) -> bool:
        """Returns whether this idle channel can carry another request."""

    def close(self) -> None:
        """Closes the channel without blocking. May be called repeatedly, and from any thread."""


@dataclass
class Connect:
    """Returns a `Channel`, or raises `OSError`.

    `timeout_s` applies separately to each IP address and to the TLS handshake, and does not apply to the DNS lookup.
    """

    address: Address
    tls: ssl.SSLContext | None
    # The name that the certificate must contain.
    server_name: str
    timeout_s: float


@dataclass
class Send:
    """Returns the number of bytes sent, or `None` after `timeout_s` without progress. Raises `OSError`."""

    channel: Any
    data: memoryview
    timeout_s: float


@dataclass
class Receive:
    """Returns some bytes, `b""` at the end, or `None` after `timeout_s` without progress. Raises `OSError`."""

    channel: Any
    timeout_s: float


@dataclass
class Sleep:
    """Waits."""

    seconds: float


@dataclass
class Spawn:
    """Starts `operation` in the background. The operation must open its own channels and handle its own errors."""

    operation: "Operation[None]"


Operation = Generator[Connect | Send | Receive | Sleep | Spawn, Any, T]
