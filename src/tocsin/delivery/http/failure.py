"""The exceptions and error kinds of outgoing HTTP calls."""

from typing import Literal, TypeAlias

FailureKind: TypeAlias = Literal[
    "timeout",
    "connection",
    "dns",
    "tls",
    "protocol",
    "redirect",
    "blocked",
    "cancelled",
]
"""The kinds of error with which an HTTP call can fail."""


class NotSent(Exception):
    """The request was not written, because its ``may_send`` check returned false."""


class CallFailed(Exception):
    """A call failed without a complete response."""

    def __init__(self, kind: FailureKind, reason: str) -> None:
        super().__init__(reason)
        self.kind: FailureKind = kind
        self.reason = reason


class RequestNotReceived(CallFailed):
    """The peer closed the connection before receiving any part of the request."""

    def __init__(self, reason: str) -> None:
        super().__init__("connection", reason)


class DeadlinePassed(CallFailed):
    """The call's overall timeout expired; ``reason`` names the phase that was in progress."""

    def __init__(self, phase: str) -> None:
        super().__init__("timeout", phase)
