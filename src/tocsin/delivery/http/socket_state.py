"""Kernel queries for a TCP socket's unacknowledged bytes, and for whether it is still open."""

import select
import struct
import sys
from contextlib import suppress
from typing import Any

if sys.platform == "linux":
    from fcntl import ioctl
    from termios import TIOCOUTQ

    def unacknowledged_bytes(sock: Any) -> int:
        """Return the unsent or unacknowledged bytes (SIOCOUTQ, tcp(7)); 0 if unknown.

        The count is exact after the peer's FIN, and meaningless after a reset.
        """
        with suppress(OSError, ValueError):
            return int(struct.unpack("i", ioctl(sock.fileno(), TIOCOUTQ, b"\0\0\0\0"))[0])
        return 0

    def closed_by_peer(descriptor: int) -> bool:
        """Return whether a FIN or a reset has arrived, even if nobody has read it yet."""
        poll = select.poll()
        poll.register(descriptor, select.POLLRDHUP)
        return bool(poll.poll(0))

else:

    def unacknowledged_bytes(sock: Any) -> int:  # noqa: ARG001
        """Return 0, because this platform does not report unacknowledged bytes."""
        return 0

    def closed_by_peer(descriptor: int) -> bool:  # noqa: ARG001
        """Return false, because this platform cannot report that the peer has closed a socket."""
        return False
