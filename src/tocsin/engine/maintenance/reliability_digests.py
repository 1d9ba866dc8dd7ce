"""Queues scheduled messages: daily summaries, and each reliability digest after its period."""

from typing import Protocol

from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.reliability.digest import SEND_AFTER, Frequency, build_digest, send_time
from tocsin.domain.reliability.report import ReliabilityQuery
from tocsin.engine.clock import Clock
from tocsin.engine.maintenance.daily_summaries import SummaryStore, queue_daily_summaries
from tocsin.store.port import ReliabilityStore
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.maintenance import PendingWork
from tocsin.store.port.periods import PeriodStore, UndoneQuery


class _Store(PeriodStore, ReliabilityStore, SummaryStore, Protocol): ...


class DigestScheduler:
    """Queues the daily summaries, and the weekly and monthly reliability reports (digests).

    It checks once a day for each, and after each change of the configuration.
    """

    def __init__(self, *, store: _Store, clock: Clock, timezone: str = "UTC") -> None:
        self._store = store
        self._clock = clock
        self._timezone = timezone
        self._documents = 0
        """The version of the stored configuration at the last poll."""
        self._idle = range(0)
        """The instants at which nothing can be due."""

    def has_work(self, pending_work: PendingWork, now: Millis) -> bool:
        """Return whether a message may be due."""
        if pending_work.documents != self._documents:
            self._documents, self._idle = pending_work.documents, range(0)
        return pending_work.documents != 0 and now not in self._idle

    async def step(self, now: Millis) -> None:
        """Queue what is due. After an outage, only the last day, week or month is sent."""
        if not self._clock.ready:
            return
        start = now - (now - SEND_AFTER) % DAY
        # Set first, so that a failure is retried after a minute rather than at each poll.
        self._idle = range(now, now + MINUTE)
        summaries_at = await queue_daily_summaries(self._store, self._timezone, now)
        digests = await self._store.list_documents(None, DocumentKind.DIGEST)
        if all([await self._queue_if_due(digest, now) for digest in digests if digest.enabled]):
            self._idle = range(now - MINUTE, min(start + DAY, summaries_at))

    async def _queue_if_due(self, digest: Document, now: Millis) -> bool:
        """Queue a digest if it is due; return false if its report is still incomplete."""
        period = Frequency(str(digest.data["every"])).next_period(now).previous
        if send_time(period) <= digest.created_at:
            return True
        if await self._store.last_digest_period(digest) >= period.end:
            return True
        stored = digest.data["tags"]
        tags = [str(tag) for tag in stored] if isinstance(stored, list) else []
        query = ReliabilityQuery(period=period, namespace=digest.namespace, tags=frozenset(tags))
        report = await self._store.reliability_report(query, now=now)
        if report.complete:
            undone = await self._store.count_undone(
                UndoneQuery(namespace=digest.namespace, all_tags=tags)
            )
            title = str(digest.data["title"])
            summary = build_digest(report, digest.name, title, tags, undone.listed)
            await self._store.queue_digest(digest, summary, period_end=period.end, now=now)
        return report.complete
