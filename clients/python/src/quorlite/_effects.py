"""The interface between the protocol core, which performs no I/O, and the two transports.

The core is written as generators. A generator yields an effect, such as `Receive`. The transport performs the effect,
and sends its result or throws its exception into the generator. `_blocking` does this with blocking sockets and
`_asyncio` with an event loop, so both APIs share all protocol logic.

A transport also throws `KeyboardInterrupt`, `CancelledError` and the exceptions of signal handlers into the generator.
While it handles one of those, a generator may yield only `Spawn` and `CleanUp`. A signal handler often raises
`TimeoutError`, which is an `OSError`, so transports report network failures as `ChannelError` and the core never
catches `OSError`.
"""

import ssl
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, Protocol

from quorlite._settings import Address


class ChannelError(Exception):
    """A connection could not be established, or has failed."""


class ChannelTimeoutError(ChannelError):
    """A connection could not be established in time."""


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
    """Returns a `Channel`, or raises `ChannelError`.

    `timeout_s` applies separately to each IP address and to the TLS handshake, and does not apply to the DNS lookup.
    """

    address: Address
    tls: ssl.SSLContext | None
    # The name that the certificate must contain.
    server_name: str
    timeout_s: float


@dataclass
class Send:
    """Returns the number of bytes sent, or `None` after `timeout_s` without progress. Raises `ChannelError`."""

    channel: Any
    data: memoryview
    timeout_s: float


@dataclass
class Receive:
    """Returns some bytes, `b""` at the end, or `None` after `timeout_s` without progress. Raises `ChannelError`."""

    channel: Any
    timeout_s: float


@dataclass
class Sleep:
    """Waits."""

    seconds: float


@dataclass
class Spawn:
    """Starts `operation` in the background. The operation must open its own channels and handle its own errors."""

    operation: Operation[None]


@dataclass
class CleanUp:
    """Like `Spawn`, for an operation that ends a transaction. The process waits for it before it exits."""

    operation: Operation[None]


Effect = Connect | Send | Receive | Sleep | Spawn | CleanUp
type Operation[T] = Generator[Effect, Any, T]
