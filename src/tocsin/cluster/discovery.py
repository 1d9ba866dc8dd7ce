"""Discovery of a replicated cluster's nodes: by a list, DNS, the Kubernetes API or Serf."""

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

import msgspec

from tocsin.client.tls import create_context
from tocsin.cluster.addresses import NAME, PORT, Address, resolve_address

TIMEOUT = 3.0
SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
PODS_PER_PAGE = 100
SERF_ADDRESS = "127.0.0.1:7373"


@dataclass(kw_only=True, slots=True)
class PeerDiscovery:
    """The parsed ``cluster`` setting: a fixed node list, or a discovery provider and its query."""

    listed: Mapping[str, Address] = field(default_factory=dict)
    provider: str = ""
    query: str = ""
    _last_error: str = ""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse the ``cluster`` setting; raises ``ValueError`` if it is invalid."""
        provider, _, query = text.strip().partition(":")
        match provider.lower():
            case "dns" | "srv":
                Address.parse(query)
            case "serf":
                query = query or SERF_ADDRESS
                if not query.endswith(f":{Address.parse(query).port}"):
                    raise ValueError(f"needs the agent's RPC port, as in serf:{SERF_ADDRESS}")
            case "kubernetes":
                if not query.strip():
                    raise ValueError("needs a label selector, as in kubernetes:app=tocsin")
            case _:
                return cls(listed=_parse_node_list(text))
        return cls(provider=provider.lower(), query=query)

    def find_addresses(self) -> list[Address]:
        """Look up the nodes' addresses (blocking); return an empty list if discovery fails."""
        if not self.provider:
            return sorted(self.listed.values())
        try:
            addresses = sorted(set(_PROVIDERS[self.provider](self.query)))
        except (OSError, ValueError, msgspec.MsgspecError) as error:
            if str(error) != self._last_error:
                import structlog  # Commands that only validate settings start without it.

                log = structlog.stdlib.get_logger("tocsin.cluster")
                log.warning("discovery.failed", provider=self.provider, error=str(error))
            self._last_error = str(error)
            return []
        self._last_error = ""
        return addresses


def _parse_node_list(text: str) -> dict[str, Address]:
    listed: dict[str, Address] = {}
    for item in filter(str.strip, text.split(",")):
        name, equals, host = (part.strip() for part in item.partition("="))
        if not equals or not NAME.fullmatch(name):
            raise ValueError(
                f"{item.strip()[:100]!r} is not NAME=ADDRESS; write n1=10.0.0.1,n2=10.0.0.2,"
                "n3=10.0.0.3, or dns:NAME, srv:NAME, kubernetes:SELECTOR or serf:HOST:PORT"
            )
        address = Address.parse(host)
        if name in listed:
            raise ValueError(f"names {name} twice")
        for other, taken in listed.items():
            if taken.host == address.host and abs(taken.port - address.port) < 3:
                raise ValueError(f"{other} and {name} share ports; each takes three in a row")
        listed[name] = address
    if text and not listed:
        raise ValueError("names no node; write NAME=ADDRESS for each")
    return listed


def _find_by_srv(name: str) -> Iterable[Address]:
    import dns.exception
    import dns.resolver

    try:
        records = dns.resolver.resolve(
            Address.parse(name).host, "SRV", search=True, lifetime=TIMEOUT
        )
    except dns.exception.DNSException as error:
        raise OSError(f"no SRV records for {name}: {type(error).__name__}") from error
    return [Address.parse(f"{record.target}:{record.port}") for record in records]


def _find_pods(selector: str) -> Iterable[Address]:
    """Yield the addresses of the Kubernetes pods that match a label selector.

    Unready pods are included, because a node becomes ready only after finding its peers.
    """
    for pod in _list_pods(selector):
        status = pod["status"]
        if status.get("podIP") and status.get("phase") not in {"Succeeded", "Failed"}:
            ports = {
                port.get("name"): port["containerPort"]
                for container in pod["spec"]["containers"]
                for port in container.get("ports", ())
            }
            yield Address(status["podIP"], ports.get("cluster", PORT))


def _list_pods(selector: str) -> Iterable[dict[str, Any]]:
    import httpx

    host = os.environ.get("KUBERNETES_SERVICE_HOST")
    if not host or not (SERVICE_ACCOUNT / "token").exists():
        raise OSError("not in a pod with a service account; set automountServiceAccountToken: true")
    # The token is read each time, because the kubelet rotates it.
    token, namespace = (
        (SERVICE_ACCOUNT / name).read_text().strip() for name in ("token", "namespace")
    )
    server = Address(host, int(os.environ.get("KUBERNETES_SERVICE_PORT", "443")))
    query = {"labelSelector": selector, "limit": str(PODS_PER_PAGE)}
    with httpx.Client(
        verify=create_context(ca_file=SERVICE_ACCOUNT / "ca.crt", partial_chain=True),
        headers={"Authorization": f"Bearer {token}"},
        timeout=TIMEOUT,
        trust_env=False,
    ) as client:
        while query.get("continue") != "":
            try:
                response = client.get(
                    f"https://{server}/api/v1/namespaces/{namespace}/pods", params=query
                )
            except httpx.HTTPError as error:
                raise OSError(f"cannot reach the API server at {server}: {error}") from error
            if not response.is_success:
                raise OSError(f"status {response.status_code}: {response.text.strip()[:400]}")
            page = response.json()
            yield from page["items"]
            query["continue"] = page["metadata"].get("continue", "")


class _SerfMember(msgspec.Struct, rename="pascal"):
    status: str
    tags: dict[str, str] | None = None


class _SerfResponse(msgspec.Struct, rename="pascal"):
    """A Serf RPC response header, or the body of a response to the ``members`` command."""

    error: str = ""
    members: list[_SerfMember] | None = None


def _find_serf_members(agent: str) -> Iterable[Address]:
    """Yield the node address in the ``tocsin`` tag of each Serf member.

    Failed members are included, so that new nodes cut off by a network partition cannot start a
    second cluster.
    """
    address = Address.parse(agent)
    with socket.create_connection((address.host, address.port), TIMEOUT) as connection:
        _call_serf(connection, "handshake", {"Version": 1})
        if key := os.environ.get("SERF_RPC_AUTH"):
            _call_serf(connection, "auth", {"AuthKey": key})
        members = _call_serf(connection, "members", None).members
    for member in members or ():
        if member.status != "left" and member.tags and "tocsin" in member.tags:
            with suppress(ValueError):  # One malformed tag must not hide the other members.
                yield Address.parse(member.tags["tocsin"])


def _call_serf(connection: socket.socket, command: str, body: object) -> _SerfResponse:
    """Send a Serf RPC command; return the response's body, or its header if ``body`` is given."""
    messages = filter(None, [{"Command": command, "Seq": 0}, body])
    connection.sendall(b"".join(map(msgspec.msgpack.encode, messages)))
    received = b""
    while chunk := connection.recv(1 << 20):
        received += chunk
        # The messages have no framing. Prefixed with an array header, they decode once complete.
        for prefix in (b"\x91", b"\x92"):
            try:
                header, *rest = msgspec.msgpack.decode(prefix + received, type=list[_SerfResponse])
            except msgspec.DecodeError:
                continue
            if header.error:
                raise OSError(f"the Serf agent rejected {command}: {header.error}")
            if rest or body:
                return rest[0] if rest else header
    raise OSError("the Serf agent closed the connection")


_PROVIDERS: Mapping[str, Callable[[str], Iterable[Address]]] = {
    "dns": lambda name: resolve_address(Address.parse(name)),
    "srv": _find_by_srv,
    "kubernetes": _find_pods,
    "serf": _find_serf_members,
}
