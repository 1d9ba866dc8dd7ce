"""The reading of a PostgreSQL URL, and the one place that opens connections to it."""

import re
from collections.abc import Mapping
from functools import partial
from typing import Any

import psycopg
import structlog
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from tocsin.domain.errors import InvalidInput
from tocsin.store.database_url import UrlFromFile
from tocsin.store.postgres.failover import prefer_host

log = structlog.stdlib.get_logger("tocsin.store")

CONNECTION_DEFAULTS: dict[str, Any] = {
    "connect_timeout": 5,
    # Detect a dead server within about five seconds, which is no longer than a lease.
    "keepalives_idle": 2,
    "keepalives_interval": 1,
    "keepalives_count": 3,
    "tcp_user_timeout": 5_000,
    "application_name": "tocsin",
}
"""Connection defaults, which the URL can override."""


def redact_dsn(url: str) -> str:
    """Return the URL without credentials, for messages."""
    parts = parse_dsn(url)
    host = parts.get("host") or parts.get("hostaddr") or "localhost"
    port = parts.get("port") or "5432"
    return f"postgresql://{host}:{port}/{parts.get('dbname') or ''}"


def parse_dsn(url: str) -> dict[str, Any]:
    """Parse a connection URL; raises ``InvalidInput`` (field ``database``) if it is malformed."""
    try:
        parts = conninfo_to_dict(url)
    except (psycopg.ProgrammingError, UnicodeDecodeError) as error:
        # The quoted part may contain the password.
        problem = str(error).partition('"')[0].strip(" :")
        if isinstance(error, UnicodeDecodeError):
            problem = "its percent-encoded text is not UTF-8"
        raise InvalidInput.of(
            "database",
            f"is not a PostgreSQL URL ({problem}); write postgresql://USER:PASSWORD@HOST:5432/NAME",
            "unknown_database",
        ) from None
    if _has_unescaped_password(url, parts):
        raise InvalidInput.of(
            "database",
            "has an @ or a / in its user or password; write them as %40 and %2F",
            "unknown_database",
        )
    return parts


def _has_unescaped_password(url: str, parts: Mapping[str, Any]) -> bool:
    """Whether libpq takes a part of the password for the host, port or name, which errors show."""
    authority, _, path = url.partition("://")[2].partition("/")
    if "@" in authority.partition("@")[2].partition("?")[0][1:]:  # A socket's name can begin so.
        return True
    _, at, host = path.partition("?")[0].partition("@")
    has_bad_port = not re.fullmatch(r"[\d,]*", parts.get("port") or "")
    return bool(at) and (has_bad_port or "/" in host or ":" in host)


def build_conninfo(url: str) -> str:
    """Build a connection string from the URL and ``CONNECTION_DEFAULTS``."""
    # The default is the database's encoding; with SQL_ASCII the driver would return bytes.
    return make_conninfo("", **(CONNECTION_DEFAULTS | parse_dsn(url) | {"client_encoding": "UTF8"}))


class Connector:
    """Opens autocommit connections, and follows a password that is rotated in the URL's file.

    - After a failed attempt it reads the file, and tries once more if the credentials differ. Any
      failure counts, because libpq reports a refused password without a code, in the server's
      language.
    - It keeps new credentials only once the server has accepted them, so a file that is half
      written does no harm.
    - It takes nothing else from the file, so a running node never changes its database.
    """

    def __init__(self, url: str) -> None:
        self._conninfo = build_conninfo(url)
        self._source = url if isinstance(url, UrlFromFile) else None

    def connect(self) -> psycopg.Connection[Any]:
        """Open a connection that prepares no statements; raises the driver's error."""
        connect = partial(psycopg.connect, autocommit=True, prepare_threshold=None)
        credentials = self._source.credentials if self._source else {}
        try:
            conn = connect(make_conninfo(self._conninfo, **credentials))
        except psycopg.OperationalError as failure:
            credentials = self._read_new_credentials(credentials, failure)
            conn = connect(make_conninfo(self._conninfo, **credentials))
            self._keep(credentials)
        self._conninfo = prefer_host(self._conninfo, conn.info)
        return conn

    async def connect_async(self) -> psycopg.AsyncConnection[Any]:
        """Do the same as ``connect``, in the event loop."""
        connect = partial(psycopg.AsyncConnection.connect, autocommit=True, prepare_threshold=None)
        credentials = self._source.credentials if self._source else {}
        try:
            conn = await connect(make_conninfo(self._conninfo, **credentials))
        except psycopg.OperationalError as failure:
            credentials = self._read_new_credentials(credentials, failure)
            conn = await connect(make_conninfo(self._conninfo, **credentials))
            self._keep(credentials)
        self._conninfo = prefer_host(self._conninfo, conn.info)
        return conn

    def _read_new_credentials(
        self, tried: Mapping[str, str], failure: psycopg.OperationalError
    ) -> dict[str, str]:
        """Return the file's credentials, or raise the failure if it has no others than before."""
        if self._source is None:
            raise failure
        try:
            written = parse_dsn(self._source.read())
        except InvalidInput as error:
            raise psycopg.OperationalError(f"{failure} (no new password: {error})") from None
        original = parse_dsn(self._source)
        if "password" not in written:  # The file may end in the middle of it.
            raise failure
        # If the URL names no database, the user's name selects it.
        names = {"user", "password"} if "dbname" in original else {"password"}
        credentials = {name: written[name] for name in names & written.keys()}
        if credentials.items() <= {**original, **tried}.items():
            raise failure
        if ignored := sorted({name for name, _ in written.items() ^ original.items()} - names):
            log.warning("store.restart_needed", file=self._source.path, ignored=ignored)
        return credentials

    def _keep(self, credentials: Mapping[str, str]) -> None:
        if self._source and self._source.credentials != credentials:
            self._source.credentials = credentials
            log.info("store.password_changed", file=self._source.path)
