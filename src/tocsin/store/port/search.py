"""The store contract for finding jobs and monitors by words and tags."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.search.terms import SearchHit, SearchTerm


@dataclass(frozen=True, kw_only=True, slots=True)
class SearchQuery:
    """A search among the jobs or the monitors of several namespaces."""

    kind: SubjectKind
    terms: Sequence[SearchTerm]
    namespaces: Sequence[str] | None
    """``None``: all."""
    preferred: str
    """The namespace whose results come first."""
    any_tags: tuple[str, ...] | None = None
    limit: int = 20


class SearchStore(Protocol):
    """Search among jobs and monitors. Deleted jobs are ignored."""

    async def search(self, query: SearchQuery) -> Sequence[SearchHit]:
        """Return the jobs or monitors that match all search terms, best match first."""

    async def count_tags(
        self, namespace: str, kind: SubjectKind, *, any_tags: tuple[str, ...] | None, limit: int
    ) -> Mapping[str, int]:
        """Count jobs or monitors by tag, the most used first.

        With ``any_tags``, only those that have one of these tags are counted.
        """
