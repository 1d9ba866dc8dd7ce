"""Connection pools for Redis, addressed directly or through Sentinel."""

# redis-py's Sentinel classes have no annotations.
# mypy: allow-untyped-calls

import ssl
from collections.abc import Mapping
from typing import Any

from redis.asyncio.connection import ConnectionPool, SSLConnection, parse_url
from redis.asyncio.sentinel import (
    MasterNotFoundError,
    Sentinel,
    SentinelConnectionPool,
    SentinelManagedSSLConnection,
)

from tocsin.client.tls import create_context
from tocsin.cluster.sentinel_url import SENTINEL_SCHEMES, parse_sentinel_url


def make_pool(url: str, *, connect_timeout: float, read_timeout: float | None) -> ConnectionPool:
    """Create a pool that connects on first use and never retries. Timeouts are in seconds."""
    options: dict[str, Any] = {
        "socket_connect_timeout": connect_timeout,
        "socket_timeout": read_timeout,
        "retry": None,
    }
    if not url.startswith(SENTINEL_SCHEMES):
        return _with_own_tls(ConnectionPool.from_url(url, **options))
    parsed = parse_sentinel_url(url)
    options.update(parse_url(parsed.primary_url))
    options["ssl"] = options.pop("connection_class", None) is not None
    # Sentinels are queried in turn, so one that hangs must leave time for the others.
    timeout = connect_timeout / len(parsed.sentinels)
    sentinel_options = {
        "username": options.pop("sentinel_username", None),
        "password": options.pop("sentinel_password", None),
        "socket_connect_timeout": timeout,
        "socket_timeout": timeout,
        "retry": None,
        "ssl_check_hostname": True,  # A client of redis-py 5 would pass False to its connections.
        **{name: value for name, value in options.items() if name.startswith("ssl")},
    }
    sentinel = Sentinel(parsed.sentinels, sentinel_kwargs=sentinel_options)
    for client in sentinel.sentinels:
        _with_own_tls(client.connection_pool)
    return _with_own_tls(_SentinelPool(parsed.service, sentinel, **options))


def _with_own_tls(pool: ConnectionPool) -> ConnectionPool:
    if pool.connection_class is SSLConnection:
        pool.connection_class = _TlsConnection
    elif pool.connection_class is SentinelManagedSSLConnection:
        pool.connection_class = _SentinelTlsConnection
    return pool


class _TlsConnection(SSLConnection):
    """Applies the URL's ``ssl_…`` options to Tocsin's TLS context; redis-py accepts no context."""

    def __init__(self, *, ssl_check_hostname: bool = True, **options: Any) -> None:
        # By default, redis-py 5 would accept a certificate that was issued for another host.
        super().__init__(ssl_check_hostname=ssl_check_hostname, **options)

    def _connection_arguments(self) -> Mapping[str, Any]:
        given = self.ssl_context
        if given.context is None:
            # Older versions of redis-py lack the options that are read with getattr.
            folder, password = getattr(given, "ca_path", None), getattr(given, "password", None)
            context = create_context(
                ca_file=given.ca_certs, ca_folder=folder, ca_data=given.ca_data, system=True
            )
            context.check_hostname = given.check_hostname and given.cert_reqs != ssl.CERT_NONE
            context.verify_mode = given.cert_reqs
            for flag in getattr(given, "include_verify_flags", None) or ():
                context.verify_flags |= flag
            for flag in getattr(given, "exclude_verify_flags", None) or ():
                context.verify_flags &= ~flag
            if given.certfile:
                context.load_cert_chain(given.certfile, given.keyfile, password)
            if given.min_version:
                context.minimum_version = given.min_version
            if given.ciphers:
                context.set_ciphers(given.ciphers)
            given.context = context
        return super()._connection_arguments()


class _SentinelTlsConnection(SentinelManagedSSLConnection, _TlsConnection):
    """The same for the primary that the sentinels name."""


class _SentinelPool(SentinelConnectionPool):
    """A Redis connection pool that also closes its connections to the sentinels."""

    async def get_master_address(self) -> Any:
        try:
            return await super().get_master_address()
        except MasterNotFoundError as error:
            # The message lists every option of each client; in some versions, the password too.
            message = str(error)
            for client in self.sentinel_manager.sentinels:
                address = "{host}:{port}".format_map(client.connection_pool.connection_kwargs)
                message = message.replace(str(client), address)
            raise MasterNotFoundError(message) from None

    async def disconnect(self, inuse_connections: bool = True) -> None:
        # Before redis-py 8.1, a client that closes calls only this method, and not `aclose`.
        await super().disconnect(inuse_connections)
        if inuse_connections:
            for client in self.sentinel_manager.sentinels:
                await client.aclose()
