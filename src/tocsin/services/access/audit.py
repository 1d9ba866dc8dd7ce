"""Read access to the audit log."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import replace

from tocsin.domain.audit import AuditEntry
from tocsin.store.port import AuditQuery, Store

_PAGE = 500


class AuditService:
    """Queries the audit log."""

    def __init__(self, *, store: Store) -> None:
        self._store = store

    async def page(self, query: AuditQuery) -> tuple[Sequence[AuditEntry], str | None]:
        """Return a page of matching audit entries, newest first, and the next page's cursor."""
        found = await self._store.list_audit(replace(query, limit=query.limit + 1))
        part = found[: query.limit]
        return part, part[-1].id if len(found) > len(part) else None

    async def iter_pages(self, query: AuditQuery) -> AsyncIterator[Sequence[AuditEntry]]:
        """Yield all matching audit entries in pages, newest first."""
        before = query.before
        while True:
            page = await self._store.list_audit(replace(query, limit=_PAGE, before=before))
            if page:
                yield page
            if len(page) < _PAGE:
                return
            before = page[-1].id
