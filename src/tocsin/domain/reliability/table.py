"""Daily counts of many jobs and monitors, stored by column because that sums much faster."""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import count, repeat, zip_longest
from operator import itemgetter

from msgspec import Struct, field
from msgspec.structs import astuple

from tocsin.domain.reliability.counts import Counts, CountsBySubject
from tocsin.domain.reliability.period import Day
from tocsin.domain.reliability.subjects import MAX_GROUPS, group_key, group_label

_MAX_INSERTED = 200
"""The most zeros that ``select`` inserts into a column; for more, it rebuilds the column."""


class CountTable(Struct, array_like=True):
    """The daily counts of many jobs and monitors, stored by column."""

    keys: list[str] = field(default_factory=list)
    """The ids of jobs and monitors, or the keys of groups of one-off jobs; sorted."""
    columns: list[list[int]] = field(default_factory=list)
    """One column per field of ``Counts``, with a value per key; empty if all values are zero."""

    @classmethod
    def from_counts(cls, counts: CountsBySubject) -> CountTable:
        """Convert counts by key to a table."""
        keys = sorted(counts)
        columns = zip(*map(astuple, map(counts.__getitem__, keys)), strict=True)
        return cls(keys, [list(column) if any(column) else [] for column in columns])

    def rows(self) -> Iterator[tuple[str, Counts]]:
        """Yield each key with its counts."""
        columns = [column or repeat(0) for column in self.columns] or [repeat(0)]
        return zip(self.keys, map(Counts, *columns, strict=False), strict=False)

    def total(self) -> Counts:
        """Sum the counts of all keys."""
        return Counts(*map(sum, self.columns))

    def add(self, other: CountTable) -> None:
        """Add another table's counts, without examining the rows that it lacks."""
        places = [bisect_left(self.keys, key) for key in other.keys]
        new = [
            (place, key)
            for place, key in zip(places, other.keys, strict=True)
            if place == len(self.keys) or self.keys[place] != key
        ]
        if new:
            zeros = [(place, 0) for place, _ in new]
            self.keys = _with_inserted(self.keys, new)
            self.columns = [column and _with_inserted(column, zeros) for column in self.columns]
            places = [bisect_left(self.keys, key) for key in other.keys]
        self.columns += [[] for _ in other.columns[len(self.columns) :]]
        for column, values in zip(self.columns, other.columns, strict=False):
            if values and not column:
                column.extend(repeat(0, len(self.keys)))
            for place, value in zip(places, values, strict=False):
                column[place] += value

    def select(self, keys: list[str]) -> CountTable:
        """Return a table with one row for each of the sorted ``keys``; missing rows are zero."""
        if keys == self.keys:
            return self
        if not keys:
            return CountTable()
        if 0 < len(keys) - len(self.keys) <= _MAX_INSERTED:
            # The usual day lacks a few jobs of the period. Inserting those is four times as fast.
            missing = set(keys).difference(self.keys)
            if len(missing) == len(keys) - len(self.keys):
                zeros = sorted((bisect_left(self.keys, key), 0) for key in missing)
                columns = [column and _with_inserted(column, zeros) for column in self.columns]
                return CountTable(keys, columns)
        positions = map(dict(zip(self.keys, count())).get, keys, repeat(-1))
        # The extra position makes the result a tuple even for one key.
        pick = itemgetter(*positions, -1)
        return CountTable(
            keys, [column and list(pick([*column, 0])[:-1]) for column in self.columns]
        )


def _with_inserted[T](values: list[T], new: Iterable[tuple[int, T]]) -> list[T]:
    """Return a copy with each new value before its position; the positions are sorted."""
    result: list[T] = []
    start = 0
    for place, value in new:
        result += values[start:place]
        result.append(value)
        start = place
    result += values[start:]
    return result


class WeeklyCounts(Struct, array_like=True):
    """The sums of seven consecutive days, which a report reads instead of each day."""

    by_key: CountTable
    by_day: dict[Day, Counts]


def all_keys(tables: Iterable[CountTable]) -> list[str]:
    """Return the sorted union of the tables' row keys."""
    return sorted(set().union(*(table.keys for table in tables)))


def sum_tables(keys: list[str], tables: Sequence[CountTable]) -> CountTable:
    """Sum several tables into one that has exactly the given keys."""
    selected = [table.select(keys).columns for table in tables if table.columns]
    columns = []
    for of_field in zip_longest(*selected):
        filled = [column for column in of_field if column]
        single = len(filled) == 1
        columns.append(filled[0] if single else list(map(sum, zip(*filled, strict=True))))
    return CountTable(keys, columns)


def merge_excess_groups(namespace: str, table: CountTable) -> CountTable:
    """Merge a day's groups of one-off jobs, if there are too many, by dropping their rarest tags.

    Otherwise a tag such as ``order:1234`` would give each one-off job a group of its own.
    """
    while len(table.keys) > MAX_GROUPS:
        groups = [(group_label(key).tags, counts) for key, counts in table.rows()]
        uses: Counter[str] = Counter()
        for tags, counts in groups:
            uses.update(dict.fromkeys(tags, counts.succeeded + counts.failed + counts.skipped))
        common = {tag for tag, _ in uses.most_common(min(len(uses), MAX_GROUPS) // 2)}
        merged: CountsBySubject = defaultdict(Counts)
        for tags, counts in groups:
            merged[group_key(namespace, tuple(common.intersection(tags)))].add(counts)
        table = CountTable.from_counts(merged)
    return table
