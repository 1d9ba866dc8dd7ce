"""The audit entries of the resources that a request changes besides the one that it names."""

import pickle
import zlib

from tocsin.domain.access.audit import AuditEntry
from tocsin.store.port import AuditStore

AUDIT_BATCH = 500
"""The entries in one transaction. With more, fires would wait for it."""


class IndirectAudit:
    """Collects entries. The change is stored with ``first``, and ``save_rest`` follows it."""

    def __init__(self) -> None:
        self.first: list[AuditEntry] = []
        self._last: list[AuditEntry] = []
        self._packed: list[bytes] = []
        """Full batches, compressed: a million entries would take a gigabyte."""

    def add(self, entry: AuditEntry) -> None:
        """Collect an entry."""
        (self.first if len(self.first) < AUDIT_BATCH else self._last).append(entry)
        if len(self._last) == AUDIT_BATCH:
            self._packed.append(zlib.compress(pickle.dumps(self._last), 1))
            self._last = []

    async def save_all(self, store: AuditStore) -> None:
        """Store the entries of a change that was stored without ``first``."""
        if self.first:
            await store.add_audit(self.first)
        await self.save_rest(store)

    async def save_rest(self, store: AuditStore) -> None:
        """Store the entries that did not fit into the change's own transaction."""
        for packed in self._packed:
            await store.add_audit(pickle.loads(zlib.decompress(packed)))  # noqa: S301  # our own
        if self._last:
            await store.add_audit(self._last)
