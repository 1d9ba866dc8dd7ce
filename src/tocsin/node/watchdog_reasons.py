"""The reasons why a node does not ping its watchdog.

A ping means "I can run jobs and reach a person". Whatever makes that untrue belongs here.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from tocsin.channels.notifier import ChannelNotifier
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.restores.model import HELD
from tocsin.store.port import AlertStore, DocumentStore, JobStore, MonitorStore, RestoreStore
from tocsin.store.port.documents import DocumentKind

MAX_ALERT_WAIT: Millis = 10 * MINUTE

EMPTY = "the installation has no job and no monitor, as if its data were lost"


class WatchdogStore(AlertStore, DocumentStore, JobStore, MonitorStore, RestoreStore, Protocol):
    """What ``WatchdogReasons`` reads."""


@dataclass(frozen=True, kw_only=True, slots=True)
class WatchdogReasons:
    """Finds the reasons not to ping, for the watchdog and for ``doctor``."""

    store: WatchdogStore
    notifier: ChannelNotifier
    engine_problems: Callable[[], list[str]]

    async def find(self, now: Millis) -> list[str]:
        """Return each reason as a clause; empty if the node may ping."""
        if reasons := self.engine_problems():
            return reasons  # The database may be what is wrong.
        store = self.store
        if (restore := await store.get_restore()) and restore.is_held:
            return [HELD]
        if await is_empty(store, now):
            reasons.append(EMPTY)
        channels = await store.list_documents(None, DocumentKind.CHANNEL)
        # An installation without channels may alert through Prometheus.
        enabled = [channel for channel in channels if channel.enabled]
        if enabled and all(map(self.notifier.cannot_decrypt, enabled)):
            reasons.append("no channel can be decrypted with this node's master key")
        if await store.is_alerting_stalled(now - MAX_ALERT_WAIT):
            reasons.append(
                "an alert has waited for ten minutes, and no channel has delivered anything since"
            )
        return reasons


async def is_empty(store: WatchdogStore, now: Millis) -> bool:
    """Whether no namespace has a job or a monitor."""
    return not ((await store.storage_usage()).jobs or (await store.count_monitors(None, now)).total)
