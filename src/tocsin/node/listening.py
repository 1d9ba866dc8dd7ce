"""The server's listening socket, and the URLs that lead to it."""

import errno
import socket
from ipaddress import ip_address
from urllib.parse import urlsplit

from tocsin.domain.calls.private_addresses import is_loopback_host
from tocsin.domain.doctor_findings import Finding
from tocsin.node.settings import Settings


def listener_url(listener: socket.socket, settings: Settings) -> str:
    """Return the base URL at which this machine reaches a listening socket."""
    host, port = listener.getsockname()[:2]
    if _is_wildcard(host):
        ipv6_only = ":" in host and listener.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY)
        host = "::1" if ipv6_only else "127.0.0.1"
    scheme = "http" if settings.tls_cert is None else "https"
    return f"{scheme}://{f'[{host}]' if ':' in host else host}:{port}"


def advertised_url(settings: Settings, url: str) -> str:
    """Return the node's own address for other machines, given its `listener_url`."""
    if not _is_wildcard(settings.host):
        return url
    parts = urlsplit(url)
    return f"{parts.scheme}://{socket.gethostname()}:{parts.port}"


def link_base(settings: Settings, url: str) -> str:
    """Return the start of links and report URLs, given the node's `listener_url`."""
    return settings.public_url or advertised_url(settings, url)


def replace_wildcard(url: str) -> str:
    """Make a URL with a wildcard address, which browsers refuse, lead to this machine.

    ``compose.yaml`` derives such a public URL if it is opened to a network and given no other.
    """
    parts = urlsplit(url)
    if not _is_wildcard(parts.hostname or ""):
        return url
    return parts._replace(netloc=f"localhost:{parts.port}" if parts.port else "localhost").geturl()


def find_public_url_problem(settings: Settings) -> Finding | None:
    """Return a finding if the settings do not say how other machines reach the server."""
    if _is_wildcard(urlsplit(settings.public_url).hostname or ""):
        problem = "the public URL has a wildcard address, which no other machine can reach"
    elif settings.public_url or is_loopback_host(settings.host):
        return None
    else:
        host = socket.gethostname() if _is_wildcard(settings.host) else settings.host
        problem = f"no public URL is set, so links in alerts and report URLs lead to {host}"
    remedy = "set TOCSIN_PUBLIC_URL to the address that browsers, runners and targets use"
    return Finding(code="public_url", problem=problem, remedy=remedy)


def _is_wildcard(host: str) -> bool:
    try:
        return ip_address(host).is_unspecified
    except ValueError:
        return host == "0"


def listen(host: str, port: int, *, shared: bool = False, prefix: str = "--") -> socket.socket:
    """Open a listening socket, or raise an ``OSError`` that names the address.

    Several processes of one user can listen on a ``shared`` port; the kernel spreads connections.
    ``prefix`` starts the names of the options that errors suggest changing.
    """
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    except socket.gaierror as error:
        raise OSError(f"cannot listen on {host!r}: not an address of this machine") from error
    family, kind, protocol, _, address = found[0]
    listener = socket.socket(family, kind, protocol)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if shared:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        listener.bind(address)
        listener.listen(2_048)
    except OSError as error:
        listener.close()
        reason = {
            errno.EADDRINUSE: f"another program listens there; choose another {prefix}port",
            errno.EACCES: f"ports below 1024 need privileges; choose another {prefix}port",
            errno.EADDRNOTAVAIL: f"not an address of this machine; choose another {prefix}host",
        }.get(error.errno or 0, str(error))
        raise OSError(f"cannot listen on {host}:{port}: {reason}") from error
    listener.setblocking(False)
    return listener
