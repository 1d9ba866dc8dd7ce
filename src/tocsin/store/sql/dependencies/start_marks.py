"""The successes of parents without a schedule that have yet to reach some children.

Each has a mark. A parent's marks are numbered, and only its first is continued, so that a child
gets its runs in the order of the successes.
"""

from collections.abc import Sequence
from typing import NamedTuple

from sqlalchemy import Connection, exists, func, literal_column, select

from tocsin.domain.instant import Millis
from tocsin.domain.periods.identity import PeriodKey
from tocsin.store.sql.common.ids import FIRST_ID, LAST_ID
from tocsin.store.sql.common.metadata_keys import (
    IN_RANGE,
    delete_metadata,
    get_metadata,
    has_prefix,
    list_metadata,
    prefix_range,
    set_metadata,
    swap_metadata,
)
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.common.transaction import Inheritance
from tocsin.store.sql.dependencies.tables import UNFINISHED

_PREFIX = f"{UNFINISHED}start/"
_DIGITS = 12

HAS_MARK = exists().where(*IN_RANGE)
"""Whether a parent has a mark, given ``parent_range``."""

_LAST = select(facts.c.name).where(*IN_RANGE).order_by(facts.c.name.desc()).limit(1)
_ANY = select(exists().where(has_prefix(_PREFIX)))
_mark = facts.alias("mark").c
_FIRST_OF_EACH_PARENT = select(_mark.name, _mark.value).where(
    _mark.name.in_(
        select(func.min(facts.c.name))
        .where(has_prefix(_PREFIX))
        .group_by(func.substr(facts.c.name, 1, literal_column(str(len(_PREFIX + LAST_ID)))))
    )
)


class StartMark(NamedTuple):
    """A success, and the children that it has yet to reach."""

    success: Inheritance
    after: str = FIRST_ID
    last: str = LAST_ID
    """The newest child at the time of the success."""
    turn_at: Millis = 0
    """When the mark was stored or last continued."""

    def will_start(self, job_id: str) -> bool:
        """Whether a follower of the parent has yet to get its run."""
        return not self.success.audit_only and self.after < job_id <= self.last


def parent_range(parent_id: str) -> dict[str, str]:
    """Return the parameters that select a parent's marks."""
    return prefix_range(f"{_PREFIX}{parent_id}/")


def add_mark(conn: Connection, mark: StartMark) -> None:
    """Store a mark behind its parent's others. It changes none of them, so it needs no lock."""
    success = mark.success
    keys = parent_range(success.parent_id)
    last = conn.scalar(_LAST, keys)
    number = 0 if last is None else int(last.removeprefix(keys["first"])[:_DIGITS]) + 1
    # Concurrent transactions may take the same number.
    suffix = f"{success.key.time}/{success.key.trigger_id}/{success.audit_only:d}"
    set_metadata(conn, f"{keys['first']}{number:0{_DIGITS}}/{suffix}", _dump(mark), if_value=None)


def choose_marks(conn: Connection) -> list[str]:
    """Return the key of one mark for each namespace, whose parents take turns."""
    marks = {name: _load(value) for name, value in conn.execute(_FIRST_OF_EACH_PARENT)}
    chosen: dict[str, str] = {}
    for name in sorted(marks, key=lambda name: (marks[name].turn_at, name)):
        chosen.setdefault(marks[name].success.namespace, name)
    return list(chosen.values())


def lock_mark(conn: Connection, name: str) -> StartMark | None:
    """Lock a mark, before any other row; return ``None`` if another node has finished it."""
    value = get_metadata(conn, name, lock=True)
    return None if value is None else _load(value)


def replace_mark(conn: Connection, name: str, rest: StartMark | None) -> None:
    """Store what is left of a locked mark."""
    if rest is None:
        delete_metadata(conn, name)
    else:
        swap_metadata(conn, name, _dump(rest))


def has_any_mark(conn: Connection) -> bool:
    """Whether any parent has a mark."""
    return bool(conn.scalar(_ANY))


def list_marks(conn: Connection, parent_id: str) -> Sequence[StartMark]:
    """Return a parent's marks."""
    return [_load(value) for value in list_metadata(conn, f"{_PREFIX}{parent_id}/").values()]


def _dump(mark: StartMark) -> str:
    parent_id, key, *others = mark.success
    return dump_json([[parent_id, list(key), *others], *mark[1:]])


def _load(value: str) -> StartMark:
    (parent_id, key, *others), *rest = load_json(value)
    return StartMark(Inheritance(parent_id, PeriodKey(*key), *others), *rest)
