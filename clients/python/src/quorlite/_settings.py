"""Parses and validates the URL and the options of `connect()`.

No error message in this module quotes the URL, because a malformed URL may contain a password anywhere.
"""

import base64
import math
import os
import re
import sqlite3
import ssl
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple, TypedDict, get_args
from urllib.parse import parse_qsl, quote, unquote

Consistency = Literal["linearizable", "strong", "weak", "none", "auto"]

DEFAULT_PORT = 4001
HTTPS_PORT = 443

_URL = re.compile(
    r"(?P<scheme>https?)://(?:(?P<user>[^/?#]*)@)?(?P<hosts>[^/?#@]+(?:,\s*(?P=scheme)://[^/?#@]+)*)"
    r"(?P<prefix>/[\w./~%-]*)?(?:\?(?P<query>[^#@]*))?",
    re.ASCII,
)
_ADDRESS = re.compile(
    r"(?:\[(?P<ipv6>[0-9A-Fa-f:.]+)\]|(?P<name>[\w-]{1,63}(?:\.[\w-]{1,63})*\.?))(?::(?P<port>\d{1,5}))?", re.ASCII
)
_URL_OPTIONS = (
    "ca_cert",
    "client_cert",
    "client_key",
    "discover",
    "consistency",
    "freshness",
    "retry_timeout",
    "replay",
    "timeout",
    "foreign_keys",
)
_INVALID_URL = (
    "invalid URL; expected a URL such as http://host1:4001,host2:4001, with special characters in the user name "
    "and password percent-encoded"
)


class Options(TypedDict, total=False):
    """The keyword arguments of `connect()`. See docs/connecting/python.md for their meanings."""

    user: str | None
    password: str | None
    token: str | None
    ca_cert: str | os.PathLike[str] | None
    client_cert: str | os.PathLike[str] | None
    client_key: str | os.PathLike[str] | None
    discover: bool
    consistency: Consistency
    freshness: float | None
    retry_timeout: float
    replay: bool
    timeout: float | None
    # `None` adopts the cluster's setting when the connection opens.
    foreign_keys: bool | None
    isolation_level: str | None
    autocommit: bool | int
    detect_types: int
    check_same_thread: bool
    cached_statements: int
    uri: bool


class Address(NamedTuple):
    """The host and HTTP port of a node."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True)
class TlsFiles:
    """The paths of the files for TLS. Without `ca_cert`, the system's certificate authorities are trusted."""

    ca_cert: str | None
    client_cert: str | None
    client_key: str | None
    # Makes the settings differ after a file was replaced, so that new connections load a renewed certificate.
    modified_at: tuple[float, ...]

    def create_context(self) -> ssl.SSLContext:
        """Loads the files. Raises `OperationalError` if one is unusable."""
        try:
            context = ssl.create_default_context(cafile=self.ca_cert)
            if self.client_cert:
                # Without a password, OpenSSL would prompt on the terminal for an encrypted key.
                context.load_cert_chain(self.client_cert, self.client_key, password="")
        except OSError as error:
            raise sqlite3.OperationalError(
                f"could not load the TLS files: {error}; ca_cert, client_cert and client_key must be unencrypted "
                "PEM files"
            ) from error
        return context


@dataclass(frozen=True)
class ClusterSettings:
    """How to reach a cluster. Connections with equal settings share what they know about its nodes."""

    addresses: tuple[Address, ...]
    prefix: str
    tls: TlsFiles | None
    discover: bool
    authorization: str | None = field(repr=False)

    @property
    def scheme(self) -> str:
        return "https" if self.tls else "http"


@dataclass(frozen=True)
class Settings:
    """The validated settings of one connection. Durations are in seconds."""

    cluster: ClusterSettings
    # `None` selects linearizable reads, and lets the reads of a page share one confirmation.
    consistency: Consistency | None
    freshness: float | None
    retry_timeout: float
    replay: bool
    timeout: float | None
    # `None` adopts the cluster's setting when the connection opens.
    foreign_keys: bool | None
    isolation_level: str | None
    autocommit: bool | int
    detect_types: int

    @property
    def reads_locally(self) -> bool:
        """Whether a node other than the leader may serve reads from its own copy of the database."""
        return self.consistency in ("none", "auto")


def choose_url(database: str | None, url: str | None) -> str:
    """Returns the URL that `connect()` has received under either name, or "". Raises `ProgrammingError` for both."""
    if database is not None and url is not None:
        raise sqlite3.ProgrammingError("both database and url were given; pass the URL only once")
    return database or url or ""


def parse_settings(url: str, keywords: Mapping[str, Any]) -> Settings:
    """Combines `url` with the keyword arguments, which take precedence. Raises `ProgrammingError` for invalid input."""
    match = _URL.fullmatch(url.strip()) if isinstance(url, str) else None
    if not match:
        raise sqlite3.ProgrammingError(_INVALID_URL)
    if unknown := keywords.keys() - Options.__annotations__.keys():
        expected = ", ".join(Options.__annotations__)
        raise sqlite3.ProgrammingError(f"unknown option {min(unknown)!r}; expected one of {expected}")
    options = {**_parse_user(match["user"]), **_parse_query(match["query"] or ""), **keywords}
    hosts = (host.strip().removeprefix(f"{match['scheme']}://") for host in match["hosts"].split(","))
    cluster = ClusterSettings(
        addresses=tuple(dict.fromkeys(parse_address(match["scheme"], host) for host in hosts)),
        prefix=(match["prefix"] or "").rstrip("/"),
        tls=_parse_tls(match["scheme"], options),
        discover=parse_bool("discover", options.get("discover", True)),
        authorization=_make_authorization(options),
    )
    consistency = options.get("consistency")
    if "consistency" in options and consistency not in get_args(Consistency):
        raise sqlite3.ProgrammingError(f"invalid consistency; expected one of {', '.join(get_args(Consistency))}")
    freshness = _parse_seconds("freshness", options)
    if freshness is not None and consistency not in ("none", "auto"):
        raise sqlite3.ProgrammingError('freshness requires consistency="none" or "auto"')
    retry_timeout = _parse_seconds("retry_timeout", options)
    foreign_keys = options.get("foreign_keys", True)
    return Settings(
        cluster=cluster,
        consistency=consistency,
        freshness=freshness,
        retry_timeout=30.0 if retry_timeout is None else retry_timeout,
        replay=parse_bool("replay", options.get("replay", True)),
        timeout=_parse_seconds("timeout", options),
        foreign_keys=None if foreign_keys is None else parse_bool("foreign_keys", foreign_keys),
        isolation_level=options.get("isolation_level", ""),
        autocommit=options.get("autocommit", -1),
        detect_types=options.get("detect_types", 0),
    )


def make_base_url(host: str, port: int | str | None, *, other_hosts: Iterable[str], tls: object, prefix: str) -> str:
    """Returns the driver's URL for the parts of a framework's URL, such as `quorlite://a:4001?host=b:4001&tls=true`.

    Each of `other_hosts` can be a comma-separated list. Unlike in an `https://` URL, the default port is always 4001.
    """
    bracketed = f"[{host}]" if host.count(":") > 1 and "[" not in host else host
    hosts = [f"{bracketed}:{port}" if port else bracketed] if host else []
    hosts += (each.strip() for listed in other_hosts for each in listed.split(","))
    addresses = ",".join(str(parse_address("http", each)) for each in hosts)
    return f"{'https' if parse_bool('tls', tls) else 'http'}://{addresses}/{quote(prefix.strip('/'))}"


def parse_address(scheme: str, text: str) -> Address:
    """Parses the `HOST[:PORT]` of a URL. Raises `ProgrammingError` if it is malformed."""
    match = _ADDRESS.fullmatch(text)
    port = int(match["port"] or (HTTPS_PORT if scheme == "https" else DEFAULT_PORT)) if match else 0
    if not match or not 0 < port < 65536:
        raise sqlite3.ProgrammingError(_INVALID_URL)
    return Address(match["ipv6"] or match["name"], port)


def parse_bool(name: str, value: object) -> bool:
    """Parses the option `name`, which is a string if it comes from a URL."""
    if (text := str(value).lower()) not in ("true", "false", "1", "0"):
        raise sqlite3.ProgrammingError(f"invalid {name}; expected true or false")
    return text in ("true", "1")


def _parse_query(query: str) -> dict[str, str]:
    options = dict(parse_qsl(query, keep_blank_values=True))
    if options.keys() - _URL_OPTIONS:
        raise sqlite3.ProgrammingError(
            f"unknown parameter in the URL; expected one of {', '.join(_URL_OPTIONS)}; put credentials before the "
            "host, as USER:PASSWORD@ or :TOKEN@"
        )
    return options


def _parse_user(text: str | None) -> dict[str, str]:
    user, _, secret = (unquote(part) for part in (text or "").partition(":"))
    return {"user": user, "password": secret} if user else {"token": secret}


def _make_authorization(options: Mapping[str, Any]) -> str | None:
    user, password, token = (options.get(name) for name in ("user", "password", "token"))
    if token and (user or password):
        raise sqlite3.ProgrammingError("both a token and a user or password were given; pass only one of them")
    if token:
        # A token that was read from a file usually ends with a line break.
        if not isinstance(token, str) or not re.fullmatch(r"[!-~]+", token.strip()):
            raise sqlite3.ProgrammingError("invalid token; expected a string of visible ASCII characters")
        return f"Bearer {token.strip()}"
    if password and not user:
        raise sqlite3.ProgrammingError("a password requires a user; to use a token, pass it as token")
    credentials = f"{user}:{password or ''}".encode(errors="surrogateescape")
    return f"Basic {base64.b64encode(credentials).decode()}" if user else None


def _parse_tls(scheme: str, options: Mapping[str, Any]) -> TlsFiles | None:
    paths = {name: os.fspath(options[name]) for name in ("ca_cert", "client_cert", "client_key") if options.get(name)}
    if scheme == "http":
        if paths:
            raise sqlite3.ProgrammingError(f"{min(paths)} requires TLS; use an https:// URL, or the option tls=true")
        return None
    if "client_key" in paths and "client_cert" not in paths:
        raise sqlite3.ProgrammingError("client_key requires client_cert")
    modified_at = []
    for name, path in paths.items():
        try:
            modified_at.append(os.path.getmtime(path))
        except OSError as error:
            # The path is omitted, because it may be the key itself, passed by mistake.
            raise sqlite3.OperationalError(f"could not open the file in {name}: {error.strerror}") from None
    return TlsFiles(paths.get("ca_cert"), paths.get("client_cert"), paths.get("client_key"), tuple(modified_at))


def _parse_seconds(name: str, options: Mapping[str, Any]) -> float | None:
    if options.get(name) is None:
        return None
    try:
        seconds = float(options[name])
    except TypeError, ValueError:
        seconds = math.nan
    if not 0 <= seconds < math.inf:
        raise sqlite3.ProgrammingError(f"invalid {name}; expected a number of seconds that is not negative")
    return seconds
