"""The end of an upgrade: raising the stored format when the last old node has gone."""

from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import MINUTE, Millis
from tocsin.engine.outcome_log import log
from tocsin.store.port import NodeStore
from tocsin.store.port.maintenance import PendingWork

RESTART_GRACE: Millis = MINUTE
"""The time that the last old node gets to come back, since raising the format is irreversible."""


class FormatUpgrade:
    """Raises the stored format to this version's, once no registered node has an older one."""

    def __init__(self, store: NodeStore) -> None:
        self._store = store
        self._old_node_seen_at: Millis = 0

    def has_work(self, pending: PendingWork, _now: Millis) -> bool:
        """Whether an upgrade is unfinished."""
        return pending.format < FORMAT

    async def step(self, now: Millis) -> None:
        """Finish the upgrade, unless an old node is left or may be restarting."""
        if any(node.format < FORMAT for node in await self._store.nodes()):
            self._old_node_seen_at = now
        elif abs(now - self._old_node_seen_at) >= RESTART_GRACE and await self._store.raise_format(
            now
        ):
            log.info("upgrade.finished", format=FORMAT)
