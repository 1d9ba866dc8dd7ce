"""The addresses of a replicated cluster's nodes."""

import ipaddress
import re
import socket
from dataclasses import dataclass
from typing import Self

PORT = 7380

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")

_HOST = r"[a-z0-9_](?:[a-z0-9_-]{0,62})(?:\.[a-z0-9_-]{1,63})*\.?"
_ADDRESS = re.compile(rf"(?:\[([0-9a-f:.]+)\]|({_HOST}))(?::([0-9]{{1,5}}))?")


@dataclass(frozen=True, order=True, slots=True)
class Address:
    """A node's peer address. Its etcd member uses the next two ports."""

    host: str
    port: int = PORT

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse ``HOST`` or ``HOST:PORT``; raises ``ValueError`` if the address is invalid."""
        value = text.strip().lower()
        found = _ADDRESS.fullmatch(
            f"[{value}]" if ":" in value and _parse_ip(value) else value[:300]
        )
        if found is None or len(value) >= 300 or (found[1] and not _parse_ip(found[1])):
            raise ValueError(f"{text[:100]!r} is not an address such as 10.0.0.1 or host:{PORT}")
        host, port = (found[1] or found[2]).rstrip("."), int(found[3] or PORT)
        if not 0 < port < 65_534:
            raise ValueError(f"the port of {text!r} is not from 1 to 65533")
        ip = _parse_ip(host)
        if ip is not None and ip.is_unspecified:
            raise ValueError(f"other nodes cannot connect to {host}; give the machine's address")
        return cls("127.0.0.1" if host == "localhost" else str(ip or host), port)

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def etcd_peer(self) -> Address:
        """The etcd member's peer address."""
        return Address(self.host, self.port + 1)

    @property
    def etcd_client(self) -> Address:
        """The etcd member's client address, on loopback."""
        return Address(self.host if self.is_loopback else "127.0.0.1", self.port + 2)

    @property
    def is_loopback(self) -> bool:
        """Whether the host is a loopback IP address."""
        ip = _parse_ip(self.host)
        return ip is not None and ip.is_loopback

    @property
    def bind_address(self) -> Address:
        """The address to listen on: the host if it is an IP address, otherwise all interfaces."""
        if _parse_ip(self.host):
            return self
        return Address("::" if socket.has_dualstack_ipv6() else "0.0.0.0", self.port)  # noqa: S104


def resolve_address(address: Address) -> set[Address]:
    """Resolve a host to IP addresses with a blocking DNS lookup; empty on failure."""
    try:
        found = socket.getaddrinfo(address.host, None, type=socket.SOCK_STREAM)
    except OSError:
        return set()
    return {Address(str(info[4][0]), address.port) for info in found}


def is_local_address(address: Address) -> bool:
    """Return whether an address belongs to this machine; does a blocking DNS lookup."""
    for resolved in resolve_address(address):
        try:
            with socket.socket(
                socket.AF_INET6 if ":" in resolved.host else socket.AF_INET
            ) as probe:
                probe.bind((resolved.host, 0))
        except OSError:
            continue
        return True
    return False


def _parse_ip(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None
