"""The store contract for the list of what needs attention, and for its daily summaries."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.alerts.summaries.daily_summary import KeptOut
from tocsin.domain.attention.items import AttentionItem, AttentionList, Named
from tocsin.domain.attention.pauses import Pause
from tocsin.domain.instant import Millis
from tocsin.domain.reliability.period import Day
from tocsin.domain.wording.reasons import OpenWarning
from tocsin.store.port.documents import Document


class LastSummary(NamedTuple):
    """The last day for which a channel's daily summary was queued, or found to be empty."""

    day: Day
    unsent: bool
    worked_at: Millis = 0
    """When the channel last accepted a message of any kind."""


class Troubles(NamedTuple):
    """One item for each trouble, and by health the unhealthy names that no item is about."""

    items: Sequence[AttentionItem]
    unlisted: Mapping[str, Sequence[str]]


class SubjectCounts(NamedTuple):
    """How many jobs and monitors have each health."""

    jobs: Mapping[str, int]
    monitors: Mapping[str, int]


class AttentionStore(Protocol):
    """Reads what needs attention, and queues the messages that repeat it."""

    async def list_attention(
        self,
        namespace: str,
        *,
        now: Millis,
        any_tags: Sequence[str] | None = None,
        limit: int | None = None,
    ) -> AttentionList:
        """Return a namespace's ``limit`` most urgent items, or all, from one snapshot.

        With ``any_tags``, only the subjects and jobs that have one of them count, and no channel
        or silence.
        """

    async def list_troubles(
        self, namespace: str, *, now: Millis, any_tags: tuple[str, ...] | None = None, limit: int
    ) -> Troubles:
        """Return the same list with one item for each trouble, from one snapshot.

        Only the first ``limit`` items are sure to have their subjects and their error.
        """

    async def count_subjects(
        self, namespace: str, *, now: Millis, any_tags: tuple[str, ...] | None = None
    ) -> SubjectCounts:
        """Count a namespace's jobs and monitors for every health."""

    async def list_warnings(
        self, namespace: str, subjects: Sequence[Named]
    ) -> Mapping[str, Sequence[OpenWarning]]:
        """Return the open warnings of jobs or monitors, oldest first, by id."""

    async def list_long_pauses(
        self,
        namespace: str,
        *,
        now: Millis,
        any_tags: Sequence[str] | None = None,
        channel: str | None = None,
    ) -> Sequence[Pause]:
        """Return the long pauses that are not confirmed, oldest first.

        With ``channel``, only those of the work whose alerts that channel gets.
        """

    async def confirm_pauses(
        self,
        namespace: str,
        pauses: Sequence[Pause],
        *,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        """Record that pauses are intended. A later pause of the same subject is listed again."""

    async def list_alert_times(self, namespace: str, channel: str) -> Mapping[str, Millis]:
        """Return, by id, when a channel last got an alert or reminder of each open incident."""

    async def last_summaries(self) -> Mapping[tuple[str, str], LastSummary]:
        """Return the last daily summary of each channel that had one, by namespace and name."""

    async def count_lost_calls(self, namespace: str, channel: str, *, now: Millis) -> int:
        """Count the failed one-off calls of the last week that a channel was not notified of."""

    async def list_kept_out(self) -> Mapping[tuple[str, str], KeptOut]:
        """Return what recurring silences have kept out of summaries, by namespace and channel."""

    async def queue_delayed_summary(
        self, channel: Document, summary: ReportSummary | None, *, day: Day, now: Millis
    ) -> None:
        """Forget what was kept out of a channel's summary. The first call queues ``summary``."""

    async def queue_daily_summary(
        self,
        channel: Document,
        summary: ReportSummary | None,
        *,
        day: Day,
        now: Millis,
        kept_out: KeptOut | None = None,
    ) -> bool:
        """Queue a channel's summary of a day, or with ``None`` record that it needs none.

        Either replaces an older summary that is unsent. Returns ``False``, and changes nothing, if
        the day already has its summary or the channel has been edited since it was read.
        """
