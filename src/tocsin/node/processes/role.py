"""The startup data that the supervisor passes to a child process in an environment variable."""

import json
import os
import socket
from collections.abc import Mapping, MutableMapping
from dataclasses import asdict, dataclass
from pathlib import Path

VARIABLE = "_TOCSIN_PROCESS"
"""An internal variable that only the supervisor sets."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ProcessRole:
    """A child process's number and the sockets that it inherits from the supervisor."""

    number: int
    """Starts at 1."""
    of: int
    first_start: bool
    """Whether it is not a replacement for one that ended."""
    listener: int
    """The descriptor of the listening socket that all share."""
    line: int
    """The descriptor of a socket to the supervisor: it ends with the supervisor."""
    directory: str
    """Where the processes have their private sockets."""

    @property
    def does_initial_setup(self) -> bool:
        """Whether this is the first start of process 1, which performs one-time setup."""
        return self.number == 1 and self.first_start

    def environment(self, base: Mapping[str, str]) -> dict[str, str]:
        """Return ``base`` plus the environment variable that passes this role to the child."""
        return {**base, VARIABLE: json.dumps(asdict(self))}


class SupervisorLink:
    """A child's socket to its supervisor."""

    def __init__(self, role: ProcessRole) -> None:
        self._socket = socket.socket(fileno=role.line)
        self._socket.setblocking(False)

    def fileno(self) -> int:
        """Return the socket's file descriptor, which becomes readable when the supervisor exits."""
        return self._socket.fileno()

    def report_started(self) -> None:
        """Notify the supervisor that this process started successfully."""
        try:
            self._socket.send(b"1")
        except OSError:
            return  # The supervisor's exit is handled elsewhere.


def pop_process_role(environment: MutableMapping[str, str] | None = None) -> ProcessRole | None:
    """Remove and return the data that a supervisor put in the environment, if there is any."""
    encoded = (os.environ if environment is None else environment).pop(VARIABLE, None)
    return None if encoded is None else ProcessRole(**json.loads(encoded))


def socket_path(directory: str, number: int, purpose: str) -> str:
    """Return a process's Unix socket path."""
    return str(Path(directory) / f"{number}.{purpose}")
