"""The messages between a node and its worker, which call each other's functions in turn."""

import pickle
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias

from tocsin.domain.schedule.zone_rules import ZoneRules


class Call(NamedTuple):
    """A request to run a function, which must be importable by its name."""

    function: Callable[..., Any]
    arguments: tuple[Any, ...]
    zone_rules: ZoneRules | None = None
    """The node's time zone rules, if the worker does not have them yet."""


class Result(NamedTuple):
    """What the function of the latest open call has returned or raised."""

    value: Any = None
    error: BaseException | None = None


Message: TypeAlias = Call | Result


def is_own_error(error: Exception) -> bool:
    """Whether Tocsin raised an error on purpose, so that the other process may handle it."""
    return type(error).__module__.startswith("tocsin.")


class Connection:
    """One end of a private socket pair. Its methods block.

    Messages are pickled straight to and from the socket, in frames of 64 kB. So a large one is
    never in memory twice, and other threads get the GIL after each frame.
    """

    def __init__(self, end: socket.socket) -> None:
        self._socket = end
        self._reader = end.makefile("rb")
        self._writer = end.makefile("wb")

    def send(self, message: Message) -> None:
        """Send a message; raises ``OSError`` if the other process has ended."""
        pickle.dump(message, self._writer, pickle.HIGHEST_PROTOCOL)
        self._writer.flush()

    def receive(self) -> Message:
        """Wait for a message; raises ``EOFError`` or ``OSError`` if the other process has ended."""
        try:
            message: Message = pickle.load(self._reader)  # noqa: S301  # from our own process
        except pickle.UnpicklingError as error:  # It is cut off.
            raise EOFError from error
        return message

    def close(self) -> None:
        """Close the socket."""
        self._reader.close()
        with suppress(OSError):
            self._writer.close()
        self._socket.close()
