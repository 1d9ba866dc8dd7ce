"""The request for a backfill, and its range."""

import re
from datetime import datetime, timedelta
from typing import Annotated, Required

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import SECOND, Millis, parse_instant
from tocsin.domain.schedule.zones import zone_offsets
from tocsin.services.common.validation import STRICT

_LOCAL = re.compile(r"\d{4}-\d\d-\d\d(?P<time>[Tt ]\d\d:\d\d(:\d\d(\.\d+)?)?)?", re.ASCII)
_FORMS = "a date (2026-12-01), a local time (2026-12-01T08:30) or an RFC 3339 instant"

_Bound = Annotated[str, Field(max_length=64, examples=["2026-12-01"])]

BackfillIn = TypedDict(
    "BackfillIn",
    {
        "from": Required[
            Annotated[_Bound, Field(description=f"Included: {_FORMS}, in the job's time zone.")]
        ],
        "to": Annotated[_Bound | None, Field(description="Included too; by default now.")],
        "all": Annotated[bool | None, Field(description="Also run the periods that succeeded.")],
    },
    total=False,
)
BackfillIn.__doc__ = "A range of a job's past scheduled times."
with_config(STRICT)(BackfillIn)


def read_range(start: str, end: str | None, timezone: str, now: Millis) -> tuple[Millis, Millis]:
    """Return the first and last instant of a range; raises ``InvalidInput`` if it is invalid."""
    since = _read_bound(start, "from", timezone)
    until = now if end is None else _read_bound(end, "to", timezone)
    if since > now:
        raise InvalidInput.of("from", f"{start!r} is in the future; a backfill runs past periods")
    if until < since:
        raise InvalidInput.of("to", f"{end!r} is before the start of the range, {start!r}")
    return since, min(until, now)


def _read_bound(text: str, field: str, timezone: str) -> Millis:
    """A date stands for its whole day, and a repeated local time for both of its instants."""
    text, is_end = text.strip(), field == "to"
    try:
        if (match := _LOCAL.fullmatch(text)) is None:
            return parse_instant(text)
        local = datetime.fromisoformat(text).replace(tzinfo=zone_offsets(timezone).zone)
        if is_end and not match["time"]:
            return _to_instant(local + timedelta(days=1)) - 1
        instants = [_to_instant(local.replace(fold=fold)) for fold in (0, 1)]
        return max(instants) if is_end else min(instants)
    except (ValueError, OverflowError):
        raise InvalidInput.of(field, f"{text!r} is invalid: expected {_FORMS}") from None


def _to_instant(moment: datetime) -> Millis:
    return max(0, round(moment.timestamp() * SECOND))
