"""Cursor-based pagination."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypeAlias

Cursor: TypeAlias = tuple[str | int | None, ...]
"""The sort key and id of a page's last item; a bad cursor raises ``InvalidInput``."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Page[T_co]:
    """One page of results; ``next`` is ``None`` on the last page."""

    items: Sequence[T_co]
    next: Cursor | None

    @property
    def next_id(self) -> str | None:
        """The cursor of a list that is ordered by id."""
        return None if self.next is None else str(self.next[0])
