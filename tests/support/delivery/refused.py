"""A port that refuses connections for as long as the process lives: bound, but nobody listens."""

import atexit
import socket

_held = socket.socket()
_held.bind(("", 0))
atexit.register(_held.close)

REFUSED: int = _held.getsockname()[1]
"""On every IPv4 address of the machine."""
