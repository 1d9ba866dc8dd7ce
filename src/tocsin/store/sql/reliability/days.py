"""Reading and merging the daily counts, which are split into a few rows per namespace and day.

Further rows cache the totals of each week. When a day's counts change, its week's totals are
cleared, and reports read the daily rows until the totals have been computed again.

A row per job would cost a write for each fire of a daily job.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TypeAlias

from sqlalchemy import Connection, bindparam, select

from tocsin.domain.reliability.counts import CountsBySubject, DailyCounts
from tocsin.domain.reliability.period import Day
from tocsin.domain.reliability.report import ReliabilityQuery
from tocsin.domain.reliability.table import (
    CountTable,
    WeeklyCounts,
    all_keys,
    merge_excess_groups,
    sum_tables,
)
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.reliability.tables import reliability_days as days

DayRow: TypeAlias = Mapping[str, object]

_GROUPS_SHARD = 16
_SHARDS = {f"{number:x}": number for number in range(16)} | {"]": _GROUPS_SHARD}
"""The shard for the last character of a key: an id's digit, or the end of a group's JSON array."""

_WEEKLY = 32
"""Added to the number of a shard for its weekly rows, whose day is a multiple of seven."""

_DAYS_AT_ONCE = 10 * 7
"""Bounds the memory that a report of a long period needs. Two months fit in one part."""

_TABLE = StructCodec(CountTable)
_WEEK = StructCodec(WeeklyCounts)

_OF_NAMESPACE = days.c.namespace == bindparam("of")
_ONE_DAY = select(days.c.shard, days.c.data).where(
    days.c.day == bindparam("on"),
    _OF_NAMESPACE,
    days.c.shard.in_(bindparam("shards", expanding=True)),
)
_ONE_SHARD = select(days.c.day, days.c.data).where(
    days.c.day.in_(bindparam("days", expanding=True)),
    _OF_NAMESPACE,
    days.c.shard == bindparam("number"),
)
_UNSUMMED_WEEKS = (
    select(days.c.namespace, days.c.shard, days.c.day)
    .where(days.c.day <= bindparam("last"), days.c.shard >= _WEEKLY, days.c.data == "")
    .limit(20)
)


def merge_daily_counts(conn: Connection, counts: DailyCounts) -> list[DayRow]:
    """Return the rows that result from adding counts to the stored ones."""
    rows: list[DayRow] = []
    weeks: set[tuple[str, int, Day]] = set()
    for (namespace, day), subjects in counts.items():
        shards: dict[int, CountsBySubject] = defaultdict(dict)
        for key, subject in subjects.items():
            shards[_SHARDS[key[-1]]][key] = subject
        found = conn.execute(_ONE_DAY, {"on": day, "of": namespace, "shards": [*shards]})
        stored = {row.shard: row.data for row in found}
        for shard, new in shards.items():
            table = CountTable.from_counts(new)
            if shard in stored and (before := _TABLE.try_load(stored[shard])) is not None:
                before.add(table)
                table = before
            if shard == _GROUPS_SHARD:
                table = merge_excess_groups(namespace, table)
            rows.append(_day_row(namespace, shard, day, _TABLE.dump(table)))
            weeks.add((namespace, shard + _WEEKLY, day - day % 7))
    return [*rows, *(_day_row(*week, "") for week in sorted(weeks))]


def sum_weeks(conn: Connection, before: Day) -> list[DayRow]:
    """Compute rows of weekly totals for a batch of weeks that lack them and end by ``before``."""
    rows = []
    for namespace, shard, start in conn.execute(_UNSUMMED_WEEKS, {"last": before - 7}).all():
        daily = _read_counts(conn, namespace, shard - _WEEKLY, range(start, start + 7))
        tables = list(daily.values())
        totals = {day: table.total() for day, table in daily.items()}
        week = WeeklyCounts(sum_tables(all_keys(tables), tables), totals)
        rows.append(_day_row(namespace, shard, start, _WEEK.dump(week)))
    return rows


def read_daily_counts(
    conn: Connection, query: ReliabilityQuery
) -> Iterator[tuple[str, dict[Day, CountTable], Iterable[WeeklyCounts]]]:
    """Yield (namespace, daily counts, weekly totals) for a report's period and the one before."""
    current, previous = query.period, query.period.previous
    usable_weeks = {
        day
        for period in ((previous,) if query.needs_each_day else (previous, current))
        for day in period.days
        if day % 7 == 0 and day + 7 <= period.end
    }
    listing = select(days.c.namespace, days.c.shard, days.c.day).where(
        days.c.day >= previous.start, days.c.day < current.end, days.c.shard < _WEEKLY
    )
    if query.namespace is not None:
        listing = listing.where(days.c.namespace == query.namespace)
    if query.subject is not None:
        listing = listing.where(days.c.shard == _SHARDS[query.subject[-1]])
    parts: dict[tuple[str, int, int], list[Day]] = defaultdict(list)
    first_week = previous.start - previous.start % 7
    for namespace, shard, day in conn.execute(listing).all():
        parts[namespace, shard, (day - first_week) // _DAYS_AT_ONCE].append(day)
    for (namespace, shard, _), stored in parts.items():
        starts = usable_weeks.intersection(day - day % 7 for day in stored)
        found = _read_rows(conn, namespace, shard + _WEEKLY, starts)
        weeks = {
            day: week for day, data in found.items() if data and (week := _WEEK.try_load(data))
        }
        rest = [day for day in stored if day - day % 7 not in weeks]
        yield namespace, _read_counts(conn, namespace, shard, rest), weeks.values()


def _day_row(namespace: str, shard: int, day: Day, data: str) -> DayRow:
    return {"day": day, "namespace": namespace, "shard": shard, "data": data}


def _read_rows(conn: Connection, namespace: str, shard: int, on: Collection[Day]) -> dict[Day, str]:
    if not on:
        return {}
    rows = conn.execute(_ONE_SHARD, {"days": [*on], "of": namespace, "number": shard})
    return {row.day: row.data for row in rows}


def _read_counts(
    conn: Connection, namespace: str, shard: int, on: Collection[Day]
) -> dict[Day, CountTable]:
    rows = _read_rows(conn, namespace, shard, on)
    return {day: _TABLE.try_load(data) or CountTable() for day, data in rows.items()}
