"""Creation of the server's listening socket and its URL."""

import errno
import socket

from tocsin.node.settings import Settings


def listener_url(listener: socket.socket, settings: Settings) -> str:
    """Return the base URL of a listening socket."""
    host, port = listener.getsockname()[:2]
    scheme = "http" if settings.tls_cert is None else "https"
    return f"{scheme}://{f'[{host}]' if ':' in host else host}:{port}"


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
