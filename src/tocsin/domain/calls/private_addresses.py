"""Detection of non-public IP addresses, including legacy notations and IPv4 embedded in IPv6.

The tables follow IANA's special-purpose address registries (RFC 6890 and its updates), and add
cloud metadata services, which expose credentials. Python's ``is_private`` and ``is_global`` are not
used because their results differ between versions.
"""

import socket
from functools import lru_cache
from ipaddress import (
    AddressValueError,
    IPv4Address,
    IPv4Network,
    IPv6Address,
    IPv6Network,
    ip_address,
)
from typing import TypeAlias

Address: TypeAlias = IPv4Address | IPv6Address
Network: TypeAlias = IPv4Network | IPv6Network

_METADATA = {
    "169.254.169.254": "the metadata service of clouds",
    "169.254.170.2": "the credentials service of Amazon ECS",
    "100.100.100.200": "the metadata service of Alibaba Cloud",
    "168.63.129.16": "the host agent of Azure",
    "192.0.0.192": "the metadata service of Oracle Cloud",
    "fd00:ec2::254": "the metadata service of Amazon EC2",
    "fd00:ec2::23": "the credentials service of Amazon EKS",
    "fd20:ce::254": "the metadata service of Google Cloud",
}

_SPECIAL_4 = [
    (IPv4Network(network), words)
    for network, words in (
        ("0.0.0.0/8", "unspecified (RFC 1122)"),
        ("10.0.0.0/8", "private (RFC 1918)"),
        ("100.64.0.0/10", "shared by a carrier's customers (RFC 6598)"),
        ("127.0.0.0/8", "loopback (RFC 1122)"),
        ("169.254.0.0/16", "link-local (RFC 3927)"),
        ("172.16.0.0/12", "private (RFC 1918)"),
        ("192.0.0.0/24", "reserved for protocols (RFC 6890)"),
        ("192.0.2.0/24", "for documentation (RFC 5737)"),
        ("192.88.99.0/24", "a relay of 6to4 (RFC 7526)"),
        ("192.168.0.0/16", "private (RFC 1918)"),
        ("198.18.0.0/15", "for benchmarks (RFC 2544)"),
        ("198.51.100.0/24", "for documentation (RFC 5737)"),
        ("203.0.113.0/24", "for documentation (RFC 5737)"),
        ("224.0.0.0/4", "multicast (RFC 5771)"),
        ("255.255.255.255/32", "broadcast (RFC 919)"),
        ("240.0.0.0/4", "reserved (RFC 1112)"),
    )
]
_SPECIAL_6 = [
    (IPv6Network(network), words)
    for network, words in (
        ("::/128", "unspecified (RFC 4291)"),
        ("::1/128", "loopback (RFC 4291)"),
        ("64:ff9b:1::/48", "translated to IPv4 locally (RFC 8215)"),
        ("100::/64", "for discarding (RFC 6666)"),
        ("2001::/32", "a Teredo tunnel (RFC 4380)"),
        ("2001:2::/48", "for benchmarks (RFC 5180)"),
        ("2001::/23", "reserved for protocols (RFC 2928)"),
        ("2001:db8::/32", "for documentation (RFC 3849)"),
        ("2002::/16", "a 6to4 tunnel (RFC 3056)"),
        ("3fff::/20", "for documentation (RFC 9637)"),
        ("5f00::/16", "for segment routing (RFC 9602)"),
        ("fc00::/7", "private (RFC 4193)"),
        ("fe80::/10", "link-local (RFC 4291)"),
        ("fec0::/10", "site-local (RFC 3879)"),
        ("ff00::/8", "multicast (RFC 4291)"),
    )
]
_UNICAST = IPv6Network("2000::/3")

_WRAPPED_AT_THE_END = [
    IPv6Network("::/96"),  # IPv4-compatible (RFC 4291, 2.5.5.1)
    IPv6Network("::ffff:0:0/96"),  # IPv4-mapped (RFC 4291, 2.5.5.2)
    IPv6Network("::ffff:0:0:0/96"),  # IPv4-translated (RFC 2765)
    IPv6Network("64:ff9b::/96"),  # NAT64 (RFC 6052)
]
_LOCAL_NAT64 = IPv6Network("64:ff9b:1::/48")
_SIX_TO_FOUR = IPv6Network("2002::/16")
_TEREDO = IPv6Network("2001::/32")
_ISATAP = frozenset({0x0000_5EFE, 0x0200_5EFE})


def parse_address(text: str) -> Address:
    """Parse an IP address, dropping any scope id; raises ``ValueError`` if it is invalid."""
    return ip_address(text.partition("%")[0])


@lru_cache(maxsize=4_096)
def literal_address(host: str) -> Address | None:
    """Parse a URL's host as an IP address; ``None`` for a name.

    Also accepts the legacy IPv4 forms that resolvers and proxies do (``127.1``, ``0x7f.1``,
    ``2130706433``). Ignores a scope id (RFC 6874) and trailing dots, so that anything another
    parser might treat as an address counts as one.
    """
    host = host.rstrip(".")
    try:
        return parse_address(host.strip("[]"))
    except ValueError:
        pass
    try:
        return IPv4Address(socket.inet_aton(host)) if host and not host.isspace() else None
    except OSError, UnicodeError, AddressValueError:
        return None


def embedded_ipv4_addresses(address: Address) -> tuple[IPv4Address, ...]:
    """Return the IPv4 addresses embedded in an IPv6 address."""
    if isinstance(address, IPv4Address):
        return ()
    bits = int(address)
    last = bits & 0xFFFF_FFFF
    if any(address in network for network in _WRAPPED_AT_THE_END):
        # :: and ::1 are addresses of their own.
        return (IPv4Address(last),) if bits > 1 else ()
    if address in _LOCAL_NAT64:
        # RFC 6052, 2.2: where the prefix is 48 bits long, bits 64 to 71 lie between its halves.
        halves = (bits >> 64 & 0xFFFF) << 16 | bits >> 40 & 0xFFFF
        return tuple(IPv4Address(found) for found in (last, halves) if found)
    if address in _SIX_TO_FOUR:
        return (IPv4Address(bits >> 80 & 0xFFFF_FFFF),)
    if address in _TEREDO:
        return (IPv4Address(last ^ 0xFFFF_FFFF), IPv4Address(bits >> 64 & 0xFFFF_FFFF))
    if bits >> 32 & 0xFFFF_FFFF in _ISATAP:
        return (IPv4Address(last),)
    return ()


def why_not_public(address: Address) -> str | None:
    """Explain why an address is not public; ``None`` if it is."""
    service = _METADATA.get(str(address))
    if service is not None:
        return f"{address} is {service}"
    if isinstance(address, IPv4Address):
        return _describe_network(address, _SPECIAL_4)
    for inner in embedded_ipv4_addresses(address):
        reason = why_not_public(inner)
        if reason is not None:
            return f"{address} leads to {inner}; {reason}"
    reason = _describe_network(address, _SPECIAL_6)
    if reason is None and address not in _UNICAST and not embedded_ipv4_addresses(address):
        return f"{address} is outside of 2000::/3, all that is routed publicly (RFC 4291)"
    return reason


def requires_network_rule(address: Address) -> bool:
    """Whether the allow list must name this address by IP range, as a host name is not enough.

    This applies to link-local and cloud metadata addresses, which can expose credentials.
    """
    inner = embedded_ipv4_addresses(address)
    return any(map(requires_network_rule, inner)) or (
        exposes_credentials(address) or address.is_multicast or address.is_unspecified
    )


def exposes_credentials(address: Address) -> bool:
    """Whether an address is link-local or a cloud's metadata service. No message offers those."""
    inner = embedded_ipv4_addresses(address)
    return any(map(exposes_credentials, inner)) or (
        str(address) in _METADATA or address.is_link_local
    )


def _describe_network(
    address: Address, table: list[tuple[IPv4Network, str]] | list[tuple[IPv6Network, str]]
) -> str | None:
    for network, description in table:
        if address in network:
            return f"{network} is {description}"
    return None


def is_loopback_host(host: str) -> bool:
    """Whether only this machine can reach the host."""
    if host == "localhost":
        return True
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return False
