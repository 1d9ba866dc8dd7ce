"""Logging setup: one line per event, as readable text on a terminal and as JSON otherwise.

Modules log with ``structlog.stdlib.get_logger("tocsin.…")``, using a stable event name and
key-value fields. Library records from the standard ``logging`` module go to the same outputs.

Events are filtered by level before formatting, rendered in the calling thread, and written by
background threads (see ``log_writer``).
"""

import atexit
import logging
import os
import sys
import time
from collections.abc import Callable, Iterable, Mapping, MutableMapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Any, Literal, TypeAlias

import structlog

from tocsin.domain.errors import InvalidInput
from tocsin.engine.outcome_log import BATCH_EVENT, LogEvent
from tocsin.telemetry.log_lines import console_line, json_line
from tocsin.telemetry.log_writer import FileSink, LogWriter, StreamSink
from tocsin.telemetry.tracing.logs import add_trace_ids

Level: TypeAlias = Literal["debug", "info", "warning", "error"]
Format: TypeAlias = Literal["auto", "console", "json"]
Render: TypeAlias = Callable[[float, str, str, Mapping[str, Any]], bytes]

_QUIET = {
    "opentelemetry.util.re": logging.ERROR,  # It logs malformed OTLP headers, with their tokens.
    # At info level these log every statement, request or connection.
    "sqlalchemy": logging.WARNING,
    "uvicorn.access": logging.WARNING,
    "httpx": logging.WARNING,
    "httpcore": logging.WARNING,
    "alembic": logging.WARNING,
}


class LogOutputs:
    """Log destinations and their renderers."""

    def __init__(self, process: str | None = None) -> None:
        self._writers: dict[Render, list[LogWriter]] = {}
        self._process = process

    def add(self, render: Render, writer: LogWriter) -> None:
        """Add a log destination; each event is rendered only once per distinct renderer."""
        self._writers.setdefault(render, []).append(writer)

    def emit(self, level: str, lines: Iterable[LogEvent]) -> None:
        """Render and queue events; never blocks or raises."""
        now = time.time()
        events = lines if isinstance(lines, Sequence) else tuple(lines)
        add_trace_ids(events)
        for _, fields in events:
            if "exc_info" in fields:
                structlog.processors.format_exc_info(None, level, fields)
        if self._process is not None:
            events = [(event, {"process": self._process, **fields}) for event, fields in events]
        for render, writers in self._writers.items():
            rendered = [render(now, level, event, fields) for event, fields in events]
            for writer in writers:
                writer.put(*rendered)

    def flush(self) -> None:
        """Wait up to a few seconds for all queued log lines to be written."""
        for writer in chain.from_iterable(self._writers.values()):
            writer.flush()

    def close(self) -> None:
        """Flush and close all writers."""
        for writer in chain.from_iterable(self._writers.values()):
            writer.close()


_outputs = LogOutputs()


def configure_logging(
    *,
    level: Level,
    format: Format,  # noqa: A002
    file: str | None,
    file_bytes: int,
    file_count: int,
    process: str | None = None,
) -> None:
    """Send this process's logs to standard error and, if ``file`` is given, to a rotated file.

    The format ``auto`` means ``console`` on a terminal and ``json`` otherwise; the file is always
    JSON. ``process`` adds a name to each line, since processes may share standard error (but never
    a file). Calling this again closes the earlier outputs. Raises ``InvalidInput`` if the file
    cannot be opened.
    """
    global _outputs  # noqa: PLW0603  # the logging of a process is one thing
    outputs = LogOutputs(process)
    if file is not None:
        outputs.add(json_line, _open_file_writer(file, file_bytes, file_count))
    if sys.stderr is not None:
        on_terminal = _is_terminal()
        as_console = format == "console" or (format == "auto" and on_terminal)
        render = _make_console_renderer(on_terminal) if as_console else json_line
        sink = StreamSink(sys.stderr)
        outputs.add(render, LogWriter(sink, name="log-stderr", notice=_lost_lines_warning(render)))
    close_logging()
    _outputs = outputs
    number = logging.getLevelNamesMapping()[level.upper()]
    structlog.configure(
        processors=[structlog.contextvars.merge_contextvars, _emit_event],
        wrapper_class=structlog.make_filtering_bound_logger(number),
        logger_factory=structlog.ReturnLoggerFactory(),  # The last processor writes the line.
        cache_logger_on_first_use=True,
    )
    _capture_stdlib_logging(number)


def flush_logging() -> None:
    """Wait up to a few seconds for all queued log lines to be written."""
    _outputs.flush()


def close_logging() -> None:
    """Flush and close the log outputs; later lines are written synchronously, if possible."""
    _outputs.close()


atexit.register(close_logging)


_DONE: tuple[tuple[()], dict[str, Any]] = ((), {})


def _emit_event(
    _: object, level: str, event: MutableMapping[str, Any]
) -> tuple[tuple[()], dict[str, Any]]:
    name = event.pop("event", "")
    if name is BATCH_EVENT:
        _outputs.emit(level, event["lines"])
    else:
        _outputs.emit(level, ((name if isinstance(name, str) else str(name), event),))
    return _DONE


def _is_terminal() -> bool:
    try:
        return sys.stderr.isatty()
    except ValueError, AttributeError:
        return False


def _make_console_renderer(on_terminal: bool) -> Render:
    colours = on_terminal and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"

    def render(now: float, level: str, event: str, fields: Mapping[str, Any]) -> bytes:
        return console_line(now, level, event, fields, colours=colours)

    return render


def _lost_lines_warning(render: Render) -> Callable[[int, str], bytes]:
    def render_warning(count: int, reason: str) -> bytes:
        return render(time.time(), "warning", "log.lines_lost", {"count": count, "why": reason})

    return render_warning


def _open_file_writer(file: str, file_bytes: int, file_count: int) -> LogWriter:
    try:
        sink = FileSink(Path(file), max_bytes=file_bytes, count=file_count)
    except OSError as error:
        raise InvalidInput.of(
            "log_file", f"cannot open {file}: {error.strerror or error}", "unusable"
        ) from error
    return LogWriter(sink, name="log-file", notice=_lost_lines_warning(json_line))


class _StdlibHandler(logging.Handler):
    """Forwards stdlib log records to the outputs."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            text = record.getMessage()
        except TypeError, ValueError, KeyError:
            text = str(record.msg)
        fields: dict[str, Any] = {"logger": record.name}
        if record.exc_info:
            fields["exc_info"] = record.exc_info
        _outputs.emit(_level_name(record.levelno), ((text, fields),))


def _level_name(number: int) -> str:
    for name in ("critical", "error", "warning", "info"):
        if number >= logging.getLevelNamesMapping()[name.upper()]:
            return name
    return "debug"


def _capture_stdlib_logging(level: int) -> None:
    """Forward libraries' warnings and errors to Tocsin's log, plus info records at debug level."""
    floor = logging.INFO if level <= logging.DEBUG else max(level, logging.WARNING)
    root = logging.getLogger()
    for handler in root.handlers[:]:
        if isinstance(handler, _StdlibHandler):
            root.removeHandler(handler)
    root.addHandler(_StdlibHandler())
    root.setLevel(floor)
    for name in ("uvicorn", "uvicorn.error", "uvicorn.access"):
        library = logging.getLogger(name)
        library.handlers.clear()
        library.propagate = True
    for name, least in _QUIET.items():
        logging.getLogger(name).setLevel(max(least, floor))
    logging.captureWarnings(True)
