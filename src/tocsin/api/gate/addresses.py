"""Grouping of client addresses for limits."""

import ipaddress
from functools import lru_cache

NETWORK_6 = 64
"""Bits of an IPv6 address that count: whoever has one has all that begin alike."""


def plain(address: str) -> str:
    """The address, without the form that a socket for both families gives to those of IPv4.

    Whoever compares it with ``10.0.0.0/8``, say, would not know ``::ffff:10.0.0.1``.
    """
    if not address.startswith("::ffff:"):
        return address
    return str(ipaddress.IPv6Address(address).ipv4_mapped or address)


@lru_cache(maxsize=1_024)
def neighbourhood(address: str) -> str:
    """The address, of IPv6 its network; raises ``ValueError`` for what is none."""
    found = ipaddress.ip_address(plain(address.partition("%")[0]))
    if isinstance(found, ipaddress.IPv4Address):
        return str(found)
    return str(ipaddress.ip_network((found, NETWORK_6), strict=False).network_address)
