"""Egress rules: the hosts, networks and ports that outgoing requests may reach.

The first matching rule decides:

1. The deny list forbids a destination; ``*`` forbids everything outside the allow list.
2. The allow list permits a destination.
3. Addresses outside the public internet are forbidden.
4. If a port list is configured, all other ports are forbidden.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import ip_network

from tocsin.domain.calls.private_addresses import (
    Address,
    Network,
    embedded_ipv4_addresses,
    exposes_credentials,
    literal_address,
    parse_address,
    requires_network_rule,
    why_not_public,
)
from tocsin.domain.restart_advice import advise_on_address

_NAME = re.compile(r"(\*\.)?[a-z0-9_]([a-z0-9_.-]*[a-z0-9_])?")
_PORTS = re.compile(r"(\d{1,5})(?:-(\d{1,5}))?")
_ONLY_ALLOWED = "only addresses on the allow list may be called (TOCSIN_EGRESS_DENY has *)"
_LOOPBACK = (parse_address("127.0.0.1"), parse_address("::1"))
_PRIVATE_NETWORKS = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))


@dataclass(frozen=True, kw_only=True, slots=True)
class HostRule:
    """An allow or deny entry: a network, host or wildcard domain, with an optional port."""

    text: str
    """The rule as it was configured, for error messages."""
    network: Network | None = None
    name: str | None = None
    """The host name in lower case; a leading dot matches subdomains."""
    port: int | None = None

    def matches(self, host: str, port: int, addresses: Iterable[Address]) -> bool:
        """Whether the rule matches a call's host name or any of its addresses."""
        if self.port is not None and self.port != port:
            return False
        if self.network is not None:
            return any(address in self.network for address in addresses)
        name = self.name or ""
        return host.endswith(name) if name.startswith(".") else host == name


def parse_host_rules(text: str) -> tuple[HostRule, ...]:
    """Parse comma-separated networks and hosts; raises ``ValueError`` for an invalid entry."""
    return tuple(_parse_host_rule(entry.strip()) for entry in text.split(",") if entry.strip())


def parse_ports(text: str) -> tuple[range, ...]:
    """Parse comma-separated ports and port ranges; raises ``ValueError`` for an invalid entry."""
    found = []
    for entry in text.split(","):
        word = entry.strip()
        if not word:
            continue
        match = _PORTS.fullmatch(word)
        low = int(match[1]) if match else 0
        high = int(match[2] or low) if match else 0
        if not 0 < low <= high <= 65_535:
            raise ValueError(f"{word!r} is not a port or a range of ports such as 443 or 8000-8999")
        found.append(range(low, high + 1))
    return tuple(found)


def _parse_host_rule(text: str) -> HostRule:
    word = text.lower()
    try:
        return HostRule(text=text, network=ip_network(word))
    except ValueError:
        pass
    if "/" in word:
        raise ValueError(
            f"{text!r} is not a network such as 10.0.0.0/8 or fd00::/8 (no bits may be set behind "
            "the prefix)"
        )
    host, port = word, None
    if word.startswith("["):
        host, _, rest = word[1:].partition("]")
        if rest:
            port = _parse_single_port(rest.removeprefix(":"), text)
    elif word.count(":") == 1:
        host, _, rest = word.partition(":")
        port = _parse_single_port(rest, text)
    try:
        return HostRule(text=text, network=ip_network(host), port=port)
    except ValueError:
        pass
    host = host.removesuffix(".")
    if literal_address(host) is not None or not _NAME.fullmatch(host) or ".." in host:
        raise ValueError(
            f"{text!r} is neither a network (10.0.0.0/8), an address (10.1.2.3, 10.1.2.3:8080, "
            "[fd00::1]:8080) nor a host (hooks.internal, *.internal, hooks.internal:8080)"
        )
    return HostRule(text=text, name=host.removeprefix("*"), port=port)


def _say_where(address: Address, special: str) -> str:
    """Say plainly where a refused address is. ``special`` is the exact reason, for rare ones."""
    if address.is_loopback:
        return "it is on the server's own machine"
    if any(address in network for network in _PRIVATE_NETWORKS):
        return "it is in a private network"
    return f"it is not on the public internet, because {special}"


def _narrowest_entry(host: str, port: int, address: Address | None) -> str:
    """Return the entry of the allow list that permits one destination and nothing else."""
    name = str(literal_address(host) or host)
    # A redirect chooses the host, and somebody will paste the entry into a shell.
    if not _NAME.fullmatch(name):
        name = str(literal_address(host) or address or "HOST")
    return f"[{name}]:{port}" if ":" in name else f"{name}:{port}"


def _parse_single_port(text: str, whole: str) -> int:
    ports = parse_ports(text)
    if len(ports) != 1 or len(ports[0]) != 1:
        raise ValueError(f"{whole!r} has a port that is not a number from 1 to 65535")
    return ports[0].start


@dataclass(frozen=True, kw_only=True, slots=True)
class EgressRules:
    """Permitted destinations; by default any public address and port."""

    allow: tuple[HostRule, ...] = ()
    deny: tuple[HostRule, ...] = ()
    only_allowed: bool = False
    """Whether only the allow list is reachable."""
    ports: tuple[range, ...] = ()
    """The allowed ports; empty allows all."""
    has_allow_list: bool = False
    """Whether ``allow`` has more than the node's own address."""

    @classmethod
    def parse(
        cls, *, allow: str = "", deny: str = "", ports: str = "", own: str = ""
    ) -> EgressRules:
        """Parse the egress settings; raises ``ValueError`` for an invalid entry.

        ``own`` is the node's own address, to be added to the allow list.
        """
        denied = [entry.strip() for entry in deny.split(",")]
        return cls(
            allow=parse_host_rules(f"{allow},{own}"),
            deny=parse_host_rules(",".join(entry for entry in denied if entry != "*")),
            only_allowed="*" in denied,
            ports=parse_ports(ports),
            has_allow_list=bool(parse_host_rules(allow)),
        )

    def why_forbidden(self, host: str, port: int, address: str) -> str | None:
        """Return why a call to ``host`` at ``address`` is forbidden, or ``None``.

        ``host`` is lower-case ASCII. If a proxy resolves it, ``address`` is empty and only the name
        is checked. Raises ``ValueError`` for an invalid address.
        """
        host = host.removesuffix(".")
        if address:
            return self._check_address(host, port, parse_address(address))
        return self.why_host_forbidden(host, port) or self._check_unresolved(host, port)

    def why_host_forbidden(self, host: str, port: int) -> str | None:
        """Return why a host is forbidden regardless of DNS, or ``None``.

        Covers denied names, IP literals, and ``localhost`` with its subdomains (RFC 6761, 6.3).
        """
        host = host.removesuffix(".")
        address = literal_address(host)
        if address is not None:
            return self._check_address(host, port, address)
        if host == "localhost" or host.endswith(".localhost"):
            reasons = [self._check_address(host, port, loopback) for loopback in _LOOPBACK]
            return None if None in reasons else reasons[0]
        for rule in self.deny:
            if rule.network is None and rule.matches(host, port, ()):
                return f"{rule.text} is on the deny list (TOCSIN_EGRESS_DENY)"
        return None

    def _check_unresolved(self, host: str, port: int) -> str | None:
        """Return why the allow list or port list forbids an unresolved host name, or ``None``."""
        if literal_address(host) is not None:
            return None  # Its address was already checked.
        for rule in self.allow:
            if rule.network is None and rule.matches(host, port, ()):
                return None if rule.port is not None else self._check_port(port)
        if self.only_allowed:
            return self._refuse(_ONLY_ALLOWED, host, port, None)
        return self._check_port(port)

    def _check_address(self, host: str, port: int, address: Address) -> str | None:
        inner = embedded_ipv4_addresses(address)
        for rule in self.deny:
            if rule.matches(host, port, (address, *inner)):
                return f"{rule.text} is on the deny list (TOCSIN_EGRESS_DENY)"
        special = why_not_public(address)
        for rule in self.allow:
            # An ambiguous address must be allowed in every interpretation.
            matches = rule.matches(host, port, (address,)) or (
                bool(inner) and all(rule.matches(host, port, (embedded,)) for embedded in inner)
            )
            if matches and (
                rule.network is not None or not (special and requires_network_rule(address))
            ):
                return None if rule.port is not None else self._check_port(port)
        if special is not None and exposes_credentials(address):
            return special
        if special is not None and requires_network_rule(address):
            return f"{special}; only its network in TOCSIN_EGRESS_ALLOW can allow it"
        if self.only_allowed:
            return self._refuse(_ONLY_ALLOWED, host, port, address)
        if special is not None:
            return self._refuse(_say_where(address, special), host, port, address)
        return self._check_port(port)

    def _refuse(self, reason: str, host: str, port: int, address: Address | None) -> str:
        """Word the refusal of a destination that an entry of the allow list would permit."""
        entry = _narrowest_entry(host, port, address)
        return f"{reason}.{advise_on_address(entry, has_allow_list=self.has_allow_list)}"

    def _check_port(self, port: int) -> str | None:
        if not self.ports or any(port in ports for ports in self.ports):
            return None
        return f"port {port} is not among the ports of TOCSIN_EGRESS_PORTS"
