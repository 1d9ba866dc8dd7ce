"""Read access to the audit log."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import replace

from tocsin.domain.access.audit import AuditEntry
from tocsin.store.port import AuditQuery, AuditStore

_PAGE = 500


class AuditService:
    """Queries the audit log."""

    def __init__(self, *, store: AuditStore) -> None:
        self._store = store

    async def page(self, query: AuditQuery) -> tuple[Sequence[AuditEntry], str | None]:
        """Return a page of matching audit entries, newest first, and the next page's cursor."""
        page = await self._store.list_audit(query)
        return page.items, page.next_id

    async def iter_pages(self, query: AuditQuery) -> AsyncIterator[Sequence[AuditEntry]]:
        """Yield all matching audit entries in pages, newest first."""
        before = query.before
        while True:
            entries, before = await self.page(replace(query, limit=_PAGE, before=before))
            if entries:
                yield entries
            if before is None:
                return
