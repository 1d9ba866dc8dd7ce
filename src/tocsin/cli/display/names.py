"""Fitting names into a column of a piped table so that they stay distinguishable."""

from collections import Counter
from collections.abc import Iterable

from rich.cells import cell_len, chop_cells, set_cell_size


def fit_names(names: Iterable[str], width: int) -> dict[str, list[str]]:
    """Return the lines to print for each name that is wider than ``width``.

    Such a name loses its middle. If it would then look like another, it is wrapped instead.
    """
    shortened = {name: _cut_middle(name, width) for name in names if cell_len(name) > width}
    counts = Counter(shortened.values())
    return {
        name: [short] if counts[short] == 1 else chop_cells(name, width)
        for name, short in shortened.items()
    }


def _cut_middle(name: str, width: int) -> str:
    head = set_cell_size(name, width // 2)
    tail = set_cell_size(name[::-1], (width - 1) // 2)[::-1]
    return f"{head}…{tail}"
