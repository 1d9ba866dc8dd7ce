"""Forwarding of log events to ``logging`` if the host program has not configured structlog.

Unconfigured, structlog would print events of every level to standard output.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import structlog
from structlog.typing import EventDict

from tocsin.engine.outcome_log import BATCH_EVENT
from tocsin.telemetry.tracing.logs import add_trace_ids


@contextmanager
def forward_to_logging() -> Iterator[None]:
    """Route Tocsin's structlog events to ``logging``; others are unaffected."""
    if structlog.is_configured():
        yield
        return
    before = structlog.get_config()

    def logger_of(*names: Any) -> Any:
        ours = bool(names) and str(names[0]).partition(".")[0] == "tocsin"
        return logging.getLogger(names[0]) if ours else before["logger_factory"](*names)

    structlog.configure(
        processors=[_forward_event, *before["processors"]], logger_factory=logger_of
    )
    meanwhile = structlog.get_config()
    try:
        yield
    finally:
        if structlog.get_config() == meanwhile:
            structlog.reset_defaults()


def _forward_event(logger: Any, level: str, event: EventDict) -> EventDict:
    if not isinstance(logger, logging.Logger):
        return event
    number = logging.getLevelNamesMapping().get(level.upper(), logging.ERROR)
    if logger.isEnabledFor(number):
        name = event.pop("event", "")
        lines = event["lines"] if name is BATCH_EVENT else [(name, event)]
        add_trace_ids(lines)
        for text, fields in lines:
            error = fields.pop("exc_info", None)
            values = "".join(f" {field}={value!r}" for field, value in fields.items())
            logger.log(number, "%s%s", text, values, exc_info=error)
    raise structlog.DropEvent
