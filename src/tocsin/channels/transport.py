"""Network access for channels, through the node's HTTP client, egress rules and signing keys."""

import socket
from collections.abc import Awaitable, Callable

from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.throttle import Throttle
from tocsin.delivery.http import Guard, HttpOutcome, HttpRequest, Resolver
from tocsin.delivery.signing import SignerCache
from tocsin.domain.calls.private_addresses import literal_address
from tocsin.domain.instant import Millis


class TransportFactory:
    """Creates the ``Transport`` through which a namespace's channels access the network."""

    def __init__(
        self,
        *,
        call: Callable[[HttpRequest], Awaitable[HttpOutcome]],
        guard: Guard,
        resolver: Resolver,
        signers: SignerCache | None,
    ) -> None:
        """``call`` is the node's HTTP client. Without ``signers``, requests are not signed."""
        self._call = call
        self._guard = guard
        self._resolver = resolver
        self._signers = signers
        self._throttle = Throttle()

    def for_namespace(self, namespace: str) -> Transport:
        """Return a transport that signs with the namespace's key."""

        def sign(key: str, at: Millis, body: bytes) -> str | None:
            signer = None if self._signers is None else self._signers.get(namespace, None, at)
            return None if signer is None else signer.sign(key, at // 1_000, body)

        return Transport(
            call=self._call,
            addresses=self._resolve_allowed_addresses,
            sign=sign,
            throttle=self._throttle.acquire,
        )

    async def _resolve_allowed_addresses(self, host: str, port: int) -> list[str]:
        """Resolve a host name or IP literal to the addresses that the egress rules allow."""
        endpoint = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        literal = literal_address(host)
        if literal is not None:
            found = [str(literal)]
        else:
            try:
                found = list(await self._resolver.resolve(host))
            except socket.gaierror as error:
                # Distinguish a nonexistent name from a temporary DNS failure.
                unknown = error.errno in {socket.EAI_NONAME, socket.EAI_NODATA}
                reason = "it does not exist" if unknown else "the name server does not respond"
                raise NotificationError(f"the name {host} cannot be resolved: {reason}") from error
            except (OSError, UnicodeError) as error:
                raise NotificationError(f"the name {host} cannot be resolved: {error}") from error
        rules = [self._guard.check(host, port, address) for address in found]
        allowed = [address for address, rule in zip(found, rules, strict=True) if rule is None]
        if allowed:
            return allowed
        rule = rules[0] if rules else "it has no address"
        raise NotificationError(f"the connection to {endpoint} is blocked: {rule}", permanent=True)
