"""Opaque pagination cursors."""

import base64
import binascii

import orjson

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.periods.identity import PeriodKey
from tocsin.services.common.ids import looks_like_uuid
from tocsin.store.port import Cursor, JobSort
from tocsin.store.port.periods import EntryPosition

DEFAULT_LIMIT = 100
MAX_LIMIT = 1_000
MAX_CURSOR = 1_000
"""Maximum length of a cursor in characters."""

_MAX_INT = 2**53
_NULLABLE_SORTS = frozenset({JobSort.NEXT_FIRE, JobSort.LAST_RESULT})
"""Sort orders whose key may be null; such jobs come last."""


def read_job_cursor(text: str | None, sort: JobSort, order: str) -> Cursor | None:
    """Decode a job list cursor; raise ``InvalidInput`` if malformed or for another sort order."""
    if (cursor := decode_cursor(text, order)) is None:
        return None
    if len(cursor) != 2 or not isinstance(cursor[1], str) or not looks_like_uuid(cursor[1]):
        raise _bad_cursor_error()
    key = cursor[0]
    if sort in {JobSort.NAME, JobSort.HEALTH}:
        max_length = 101 if sort is JobSort.HEALTH else 100
        fits = isinstance(key, str) and len(key) <= max_length
    else:
        fits = _is_instant(key) or (sort in _NULLABLE_SORTS and key is None)
    if not fits:
        raise _bad_cursor_error()
    return cursor


def read_key_cursor(text: str | None) -> tuple[Millis, str] | None:
    """Decode an API key cursor into creation time and id; raise ``InvalidInput`` if malformed."""
    if (cursor := decode_cursor(text, "keys")) is None:
        return None
    if len(cursor) != 2 or not _is_instant(cursor[0]) or not isinstance(cursor[1], str):
        raise _bad_cursor_error()
    return int(cursor[0] or 0), cursor[1]


def id_cursor(last: str | None, kind: str) -> str | None:
    """Encode the pagination cursor for the page that follows the item with id ``last``."""
    return None if last is None else encode_cursor((last,), kind)


def read_id_cursor(text: str | None, kind: str) -> str | None:
    """Decode a cursor into the previous page's last id; raise ``InvalidInput`` if malformed."""
    if (cursor := decode_cursor(text, kind)) is None:
        return None
    if len(cursor) != 1 or not isinstance(cursor[0], str) or not looks_like_uuid(cursor[0]):
        raise _bad_cursor_error()
    return cursor[0]


def period_cursor(key: PeriodKey | None) -> str | None:
    """Encode the cursor for the periods before a key."""
    return encode_cursor(key, "periods")


def read_period_cursor(text: str | None) -> PeriodKey | None:
    """Decode a cursor into a period's key; raise ``InvalidInput`` if it is malformed."""
    match decode_cursor(text, "periods"):
        case None:
            return None
        case (int(time), str(trigger_id), str(variant)) if 0 <= time <= MAX_INSTANT:
            return PeriodKey(time, trigger_id, variant)
    raise _bad_cursor_error()


def read_entry_cursor(text: str | None) -> EntryPosition | None:
    """Decode a cursor of the list of undone work; raise ``InvalidInput`` if it is malformed."""
    match decode_cursor(text, "undone"):
        case None:
            return None
        case (int(time), str(job_id), str(trigger_id), str(variant)) if looks_like_uuid(job_id):
            if PeriodKey.from_id(PeriodKey(time, trigger_id, variant).id):
                return time, job_id, trigger_id, variant
    raise _bad_cursor_error()


def encode_cursor(cursor: Cursor | None, order: str) -> str | None:
    """Encode a position in a list. ``order`` names the list and its sort order."""
    if cursor is None:
        return None
    return base64.urlsafe_b64encode(orjson.dumps([order, *cursor])).decode().rstrip("=")


def decode_cursor(text: str | None, order: str) -> Cursor | None:
    """Decode a list position; raise ``InvalidInput`` if it is malformed or for another order."""
    if text is None:
        return None
    try:
        # The decoder skips invalid characters, so verify the round trip.
        raw = base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
        if base64.urlsafe_b64encode(raw).decode().rstrip("=") != text:
            raise _bad_cursor_error()
        value = orjson.loads(raw)
    except binascii.Error, ValueError:
        raise _bad_cursor_error() from None
    if not isinstance(value, list) or not value or value[0] != order:
        raise _bad_cursor_error()
    return tuple(value[1:])


def _is_instant(key: object) -> bool:
    return isinstance(key, int) and not isinstance(key, bool) and 0 <= key <= _MAX_INT


def _bad_cursor_error() -> InvalidInput:
    return InvalidInput.of(
        "cursor",
        "must be a next_cursor of this list in this order; start again without it",
        "bad_cursor",
    )
