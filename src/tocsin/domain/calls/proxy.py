"""Proxy selection from the settings ``proxy`` and ``no_proxy``.

``HTTP_PROXY`` is ignored, so that calls do not depend on the shell that started the node.
"""

import re
from base64 import b64encode
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from urllib.parse import unquote_to_bytes

import idna

from tocsin.domain.calls.private_addresses import Address, literal_address

HOW_TO_WRITE_A_PROXY = "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT"

_PROXY = re.compile(r"(?:([a-z][a-z0-9+.-]*)://)?([^/?#]*)(/?)(.*)", re.IGNORECASE | re.DOTALL)
_NAME = re.compile(r"[a-z0-9_]([a-z0-9_.-]*[a-z0-9_])?")
_PRINTABLE = re.compile(r"[^\x00-\x1f\x7f]*")
_MAPPED = IPv6Network("::ffff:0:0/96")


@dataclass(frozen=True, kw_only=True, slots=True)
class Proxy:
    """An HTTP CONNECT proxy, built by `parse_proxy`."""

    host: str
    """The host in lower-case ASCII; an IPv6 address has no brackets."""
    port: int
    literal: bool
    """Whether the host is an IP address, which needs no DNS lookup."""
    authorization: str | None = field(default=None, repr=False)
    """The value of ``Proxy-Authorization``; a secret."""

    @property
    def label(self) -> str:
        """The proxy's name in messages, without credentials."""
        return f"the proxy {_format_host_port(self.host, self.port)}"


@dataclass(frozen=True, kw_only=True, slots=True)
class _NoProxyRule:
    """One ``no_proxy`` entry: destinations that are called without the proxy."""

    name: str = ""
    """A host and its subdomains; with a leading dot only subdomains."""
    network: IPv4Network | IPv6Network | None = None
    port: int | None = None

    def matches(self, host: str, port: int, address: Address | None) -> bool:
        if self.port is not None and self.port != port:
            return False
        if self.network is not None:
            return address is not None and address in self.network
        if self.name.startswith("."):
            return address is None and host.endswith(self.name)
        return address is None and (host == self.name or host.endswith(f".{self.name}"))


@dataclass(frozen=True, kw_only=True, slots=True)
class ProxyRules:
    """The outgoing proxy, if any, and the destinations that bypass it."""

    proxy: Proxy | None = None
    all_direct: bool = False
    direct: tuple[_NoProxyRule, ...] = ()

    @classmethod
    def parse(cls, proxy: str | None, no_proxy: str) -> ProxyRules:
        """Parse the proxy settings; if invalid, raise a ``ValueError`` that omits credentials."""
        words = [word.strip() for word in no_proxy.split(",")]
        return cls(
            proxy=parse_proxy(proxy) if proxy else None,
            all_direct="*" in words,
            direct=tuple(_parse_no_proxy(word) for word in words if word and word != "*"),
        )

    def proxy_for(self, host: str, port: int) -> Proxy | None:
        """Return the proxy for a normalized host, or ``None`` to connect directly.

        Names are not resolved, so network rules match only IP literals.
        """
        if self.proxy is None or self.all_direct:
            return None
        address = literal_address(host)
        if isinstance(address, IPv6Address) and address in _MAPPED:
            address = address.ipv4_mapped
        name = host.rstrip(".")
        if any(rule.matches(name, port, address) for rule in self.direct):
            return None
        return self.proxy


def parse_proxy(text: str) -> Proxy:
    """Parse a proxy URL; if invalid, raise a ``ValueError`` that does not reveal the URL."""
    match = _PROXY.fullmatch(text.strip())
    assert match is not None  # noqa: S101  # it matches everything
    scheme, authority, _, rest = match.groups()
    if scheme is None:
        raise ValueError(f"has no scheme; {HOW_TO_WRITE_A_PROXY}")
    if scheme.lower() != "http":
        raise ValueError(
            "is not an HTTP proxy that is spoken to in plain text, the only kind there is here "
            f"(https targets are encrypted inside of it); {HOW_TO_WRITE_A_PROXY}"
        )
    credentials, at, host_port = authority.rpartition("@")
    if rest or "@" in credentials:
        raise ValueError(
            "has a path, a query, or a password with one of / ? # @, which are percent-encoded "
            f"there (%2F %3F %23 %40); {HOW_TO_WRITE_A_PROXY}"
        )
    host, port = _host_and_port(host_port)
    if port is None:
        raise ValueError(f"has no port from 1 to 65535; {HOW_TO_WRITE_A_PROXY}")
    address = _parse_ip(host)
    return Proxy(
        host=_normalize_host(host) if address is None else str(address),
        port=port,
        literal=address is not None,
        authorization=_basic_auth_header(credentials) if at else None,
    )


def tunnel_target(host: str, port: int) -> str:
    """Return ``host:port`` for a proxy CONNECT request, with an IP address in canonical form."""
    address = literal_address(host)
    return _format_host_port(host if address is None else str(address), port)


def _format_host_port(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _parse_no_proxy(text: str) -> _NoProxyRule:
    wrong = (
        f"{text!r} is neither a host (example.com, with all below it; .example.com, only those "
        "below it), an address, a network (10.0.0.0/8), one of these with a port "
        "(example.com:8080), nor * for everything"
    )
    if "/" in text:
        try:
            return _NoProxyRule(network=ip_network(text))
        except ValueError:
            raise ValueError(
                f"{text!r} is not a network such as 10.0.0.0/8 or fd00::/8 (no bits may be set "
                "behind the prefix)"
            ) from None
    address = _parse_ip(text)
    try:
        host, port = (text, None) if address is not None else _host_and_port(text)
        address = _parse_ip(host)
        if address is not None:
            return _NoProxyRule(network=ip_network(address), port=port)
        dot = "." if host.startswith((".", "*.")) else ""
        return _NoProxyRule(
            name=dot + _normalize_host(host.removeprefix("*").removeprefix(".")), port=port
        )
    except ValueError:
        raise ValueError(wrong) from None


def _host_and_port(text: str) -> tuple[str, int | None]:
    """Split ``host:port``; raises ``ValueError`` if invalid."""
    if text.startswith("["):
        host, closed, rest = text[1:].partition("]")
        if not closed or ":" not in host or (rest and not rest.startswith(":")):
            raise ValueError(f"has an IPv6 address that is not in brackets; {HOW_TO_WRITE_A_PROXY}")
        port = rest[1:]
    else:
        host, colon, port = text.partition(":")
        if colon and not port:
            port = "-"
    if not port:
        return host, None
    if not (port.isascii() and port.isdigit() and len(port) <= 5 and 0 < int(port) <= 65_535):
        raise ValueError(f"has no port from 1 to 65535; {HOW_TO_WRITE_A_PROXY}")
    return host, int(port)


def _parse_ip(host: str) -> Address | None:
    try:
        return ip_address(host)
    except ValueError:
        return None


def _normalize_host(host: str) -> str:
    name = host.lower().rstrip(".")
    try:
        name = name if name.isascii() else idna.encode(name, uts46=True).decode("ascii")
    except idna.IDNAError:
        name = ""
    if len(name) > 253 or not _NAME.fullmatch(name) or ".." in name:
        raise ValueError(f"has no valid host; {HOW_TO_WRITE_A_PROXY}")
    return name


def _basic_auth_header(credentials: str) -> str:
    """Build a Basic auth header from a percent-encoded ``user:password`` (RFC 7617, UTF-8)."""
    user, _, password = (unquote_to_bytes(part) for part in credentials.partition(":"))
    if b":" in user:
        raise ValueError("has a colon in its user name, which HTTP cannot transport")
    pair = user + b":" + password
    if not _PRINTABLE.fullmatch(pair.decode("latin-1")):
        raise ValueError("has a control character in its user or password")
    return f"Basic {b64encode(pair).decode('ascii')}"
