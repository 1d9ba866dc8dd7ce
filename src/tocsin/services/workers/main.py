"""The program of a worker process."""

import ctypes
import gc
import os
import signal
import socket
import sys
import traceback
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from tocsin.domain.claims.zone_changes import activate_zone_rules
from tocsin.domain.schedule.zones import active_rules
from tocsin.services.workers.messages import Call, Connection, Result, is_own_error

_PR_SET_PDEATHSIG = 1

_node: ContextVar[Connection] = ContextVar("node")


def main(descriptor: int) -> None:
    """Serve the node at the other end of a socket, and end when it does."""
    if sys.platform == "linux":
        # A busy worker would not notice that its socket has closed.
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        with suppress(OSError):  # If memory runs out, the kernel is to choose this process.
            Path("/proc/self/oom_score_adj").write_text("1000")
    gc.set_threshold(100_000, 20, 20)  # Definitions are many objects without cycles.
    serve(Connection(socket.socket(fileno=descriptor)))
    os._exit(0)


def serve(node: Connection) -> None:
    """Run the node's calls until it closes the connection."""
    _node.set(node)
    with suppress(EOFError, OSError):
        # The first send fails if the node ended before `main` asked for a signal.
        node.send(Result())
        _serve_until_result(node)


def call_node(function: Callable[..., Any], *arguments: object) -> Any:
    """Have the node await ``function(host, *arguments)``, and return its result."""
    node = _node.get()
    node.send(Call(function, arguments))
    result = _serve_until_result(node)
    if result.error is not None:
        raise result.error
    return result.value


def _serve_until_result(node: Connection) -> Result:
    while isinstance(message := node.receive(), Call):
        node.send(_run(message))
        del message
    return message


def _run(call: Call) -> Result:
    if call.zone_rules is not None and call.zone_rules.version != active_rules().version:
        activate_zone_rules(call.zone_rules)
    try:
        return Result(call.function(*call.arguments))
    except Exception as error:  # noqa: BLE001  # The node raises it.
        if is_own_error(error):
            return Result(error=error)
        return Result(error=RuntimeError(f"in the worker process:\n{traceback.format_exc()}"))
