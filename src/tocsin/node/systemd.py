"""The readiness message for a unit with ``Type=notify``; see sd_notify(3)."""

import os
import socket
from collections.abc import Callable

import structlog

log = structlog.stdlib.get_logger("tocsin")


def pop_ready_notifier() -> Callable[[], None]:
    """Return a function that reports the start, and hide the socket from etcd and commands."""
    address = os.environ.pop("NOTIFY_SOCKET", "")

    def notify_ready() -> None:
        if not address:
            return
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
                sender.sendto(b"READY=1", f"\0{address[1:]}" if address[0] == "@" else address)
        except OSError as error:
            log.warning("systemd.not_notified", error=str(error))

    return notify_ready
