"""The widths of a table's columns on a screen that may be too narrow for them."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

GAP = 2
"""The spaces between two columns."""

PREFERRED_MIN_WIDTH = 20
MIN_WIDTH = 8
"""A column is narrowed to ``PREFERRED_MIN_WIDTH`` first, and to this only as a last resort."""


@dataclass(frozen=True, kw_only=True)
class Column:
    """The widths of a column's heading and of each of its cells."""

    heading: int
    cells: Sequence[int]

    def width_within(self, limit: int) -> int:
        """Return the width that the heading and the cells of at most ``limit`` need."""
        return max([self.heading, *(cell for cell in self.cells if cell <= limit)])


@dataclass(frozen=True, kw_only=True)
class Roles:
    """What may happen to each column, by its index. Sequences are processed in order."""

    flexible: Sequence[int]
    """These may be cut."""
    spare: Sequence[int]
    """These may be hidden."""
    below: int | None
    """This one is hidden before anything else changes, and also if it is empty."""
    results: Sequence[int]
    """These may be narrowed or hidden, because their cells can move to another line."""
    names: Sequence[int]
    """These are narrowed last, and never hidden unless they are also ``spare``."""


def fit_widths(columns: Sequence[Column], roles: Roles, available: int) -> list[int]:
    """Return a width for each column, so that they fit if possible; a hidden column gets 0."""
    widths = [max(column.heading, *column.cells) for column in columns]
    if (below := roles.below) is not None and (
        _excess(widths, available) > 0 or not any(columns[below].cells)
    ):
        widths[below] = 0
    if 0 in roles.names and _excess(widths, available) > 0:
        # A long first cell reads well on a line of its own, so the other rows need not pay for it.
        widths[0] = columns[0].width_within(available // 2)

    narrowable = [*roles.results, *roles.flexible]
    for spare in roles.spare:
        if _excess(_narrow(widths, narrowable, PREFERRED_MIN_WIDTH, available), available) <= 0:
            break
        widths[spare] = 0
    widths = _narrow(widths, narrowable, PREFERRED_MIN_WIDTH, available)
    for index in roles.results:
        room = widths[index] - max(0, _excess(widths, available))
        widths[index] = _width_for_results(columns[index], room)
    widths = _narrow(widths, roles.flexible, MIN_WIDTH, available)
    for index in roles.names:
        if widths[index] and (excess := _excess(widths, available)) > 0:
            widths[index] = columns[index].width_within(widths[index] - excess)
    return widths


def _width_for_results(column: Column, room: int) -> int:
    """Return the width of the results that fit into ``room``; 0 if they all have to move."""
    filled = [cell for cell in column.cells if cell]
    if room < column.heading or (filled and min(filled) > room):
        return 0
    return column.width_within(room)


def _narrow(
    widths: Sequence[int], indexes: Iterable[int], min_width: int, available: int
) -> list[int]:
    """Narrow some columns, one after another, until the table fits or each has ``min_width``."""
    result = list(widths)
    for index in indexes:
        result[index] -= max(0, min(_excess(result, available), result[index] - min_width))
    return result


def _excess(widths: Sequence[int], available: int) -> int:
    """Return by how many characters the table is too wide."""
    shown = [width for width in widths if width]
    return sum(shown) + GAP * (len(shown) - 1) - available
