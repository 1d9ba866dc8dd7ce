"""Log line formats: JSON, and coloured text for terminals.

Both formatters take the time (``now``, in seconds since the epoch), level, event name and fields.
"""

import json
import re
import time
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

import orjson

JSON_OPTIONS = orjson.OPT_APPEND_NEWLINE | orjson.OPT_NON_STR_KEYS

_RESET = "\x1b[0m"
_DIM = "\x1b[2m"
_BOLD = "\x1b[1m"
_KEY = "\x1b[36m"
_LEVELS = {
    "debug": ("debug", "\x1b[34m"),
    "info": ("info ", "\x1b[32m"),
    "warning": ("warn ", "\x1b[33m"),
    "error": ("error", "\x1b[31m"),
    "critical": ("fatal", "\x1b[1;31m"),
}
_PLAIN = re.compile(r"[\w.:/@+,%?&=*#~-]+")
_EVENT_WIDTH = 20


def json_line(now: float, level: str, event: str, fields: Mapping[str, Any]) -> bytes:
    """Render a log event as a JSON line with ``timestamp``, ``level``, ``event`` and its fields.

    The timestamp is RFC 3339 UTC with milliseconds. Never raises: values that JSON cannot represent
    are written as their ``repr``.
    """
    try:
        if fields and "event" not in fields and "level" not in fields and "timestamp" not in fields:
            # The lines of a batch begin alike.
            start = _json_prefix(int(now * 1_000), level, event)
            return start + orjson.dumps(fields, repr, JSON_OPTIONS)[1:]
        return orjson.dumps(
            _build_record(now, level, event, fields), default=repr, option=JSON_OPTIONS
        )
    except TypeError:  # lone surrogates, integers over 64 bits: rare, so the slow way is fine
        return (
            json.dumps(_make_serializable(_build_record(now, level, event, fields))).encode()
            + b"\n"
        )


@lru_cache(maxsize=16)
def _json_prefix(ms: int, level: str, event: str) -> bytes:
    return orjson.dumps(_build_record(ms / 1_000, level, event, {}))[:-1] + b","


def _build_record(now: float, level: str, event: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    return {"timestamp": _format_utc_time(now), "level": level, "event": event, **fields}


def console_line(
    now: float, level: str, event: str, fields: Mapping[str, Any], *, colours: bool
) -> bytes:
    """Render a log event for a terminal: local time, level, event name and ``key=value`` pairs.

    Ids come last because they are long. The job id is omitted if the job name is present.
    """
    short, colour = _LEVELS.get(level, (level, ""))
    if not event.isprintable():
        event = _escape_unprintable(event)
    pairs, ids = [], []
    exception = None
    for key, value in fields.items():
        if key == "exception":
            exception = value
        elif key == "job_id" and "job" in fields:
            pass
        elif key.endswith("_id"):
            ids.append((key, _format_value(value)))
        else:
            pairs.append((key, _format_value(value)))
    if colours:
        parts = [
            f"{_DIM}{_format_local_time(now)}{_RESET} {colour}{short}{_RESET} "
            f"{_BOLD}{event:<{_EVENT_WIDTH if fields else 0}}{_RESET}"
        ]
        parts += [f"{_KEY}{key}{_RESET}={value}" for key, value in pairs]
        parts += [f"{_DIM}{key}={value}{_RESET}" for key, value in ids]
    else:
        parts = [f"{_format_local_time(now)} {short} {event:<{_EVENT_WIDTH if fields else 0}}"]
        parts += [f"{key}={value}" for key, value in (*pairs, *ids)]
    text = " ".join(parts)
    if exception is not None:
        text = f"{text}\n{exception}"
    return text.encode("utf-8", "backslashreplace") + b"\n"


# The same second is written thousands of times under load, so its text is kept.
@lru_cache(maxsize=4)
def _format_utc_second(second: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(second))


@lru_cache(maxsize=4)
def _format_local_second(second: int) -> str:
    return time.strftime("%H:%M:%S", time.localtime(second))


def _format_utc_time(now: float) -> str:
    ms = int(now * 1_000)
    return f"{_format_utc_second(ms // 1_000)}.{ms % 1_000:03}Z"


def _format_local_time(now: float) -> str:
    ms = int(now * 1_000)
    return f"{_format_local_second(ms // 1_000)}.{ms % 1_000:03}"


def _format_value(value: object) -> str:
    if isinstance(value, str):
        # repr also escapes what could move the cursor or forge a line.
        return value if _PLAIN.fullmatch(value) else repr(value)
    text = str(value)
    return text if text.isprintable() else _escape_unprintable(text)


def _escape_unprintable(text: str) -> str:
    return "".join(
        char if char.isprintable() else char.encode("unicode_escape").decode() for char in text
    )


def _make_serializable(value: Any) -> Any:
    match value:
        case None | bool() | int() | float() | str():
            return value
        case dict():
            return {str(key): _make_serializable(item) for key, item in value.items()}
        case list() | tuple():
            return [_make_serializable(item) for item in value]
        case _:
            return repr(value)
