"""Monitors and jobs on a store, the duties that raise the alarm, and what channels were told."""

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from tests.support.build import HOUR, job, new_job
from tests.support.engine.engine_lab import ManualClock
from tests.support.engine.engines import ignore_pause_request
from tests.support.monitors.monitors import monitor, report
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.alerts.policy.codec import rule_to_json, silence_to_json
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_edit, initial_state, pause
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.maintenance.alert_timers import AlertTimers
from tocsin.engine.maintenance.monitor_deadlines import MonitorDeadlines
from tocsin.engine.maintenance.outbox import Outbox
from tocsin.engine.notifier_port import NotificationError
from tocsin.services.common.ids import Uuid7
from tocsin.store.port import StorageLimits, Store
from tocsin.store.port.alerts import Delivery, IncidentQuery, IncidentView
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.monitors import MonitorEdit, MonitorWithState
from tocsin.store.sql.alerts.signals import add_signals
from tocsin.store.sql.common.base import StoreBase


@dataclass(frozen=True, slots=True)
class News:
    """What a channel was told: ``ops opened import``."""

    at: Millis
    channel: str
    notice: Notification

    def __str__(self) -> str:
        subjects = " ".join(subject.name for subject in self.notice.incident.down)
        return f"{self.channel} {self.notice.notification_type} {subjects}".strip()


@dataclass
class Channels:
    """Channels that keep what they are told; ``broken`` ones say why they cannot."""

    clock: ManualClock
    news: list[News] = field(default_factory=list)
    broken: dict[str, NotificationError] = field(default_factory=dict)

    async def notify(self, namespace: str, channel: str, notice: Notification) -> str | None:
        if channel in self.broken:
            raise self.broken[channel]
        self.news.append(News(self.clock.now(), channel, notice))
        return f"{channel}-message"


def delivered(message, now):
    """The history entry of a claimed message that arrived."""
    return Delivery(
        id=Uuid7(lambda: now)(),
        namespace=message.namespace,
        channel=message.channel,
        at=now,
        notification_type=message.parts[0].receipt.notification_type,
        incident_id=None,
        incident_number=None,
        duration=1,
    )


class AlertDesk:
    """All of it, with a clock that is moved by hand."""

    def __init__(self, store: Store, *, channels: tuple[str, ...] = ("ops",)) -> None:
        self.store = store
        self.clock = ManualClock()
        self.channels = Channels(self.clock)
        self.known: dict[str, Monitor | Job] = {}
        self.outbox_sleeps = False
        self._names = channels
        self.start()

    def start(self) -> None:
        """Begin as a node that knows nothing but the store."""
        store, clock = self.store, self.clock
        new_id = Uuid7(clock.now)
        self.silence = MonitorDeadlines(store=store, clock=clock)
        self.timers = AlertTimers(store=store, clock=clock, pause=ignore_pause_request)
        self.outbox = Outbox(
            store=store,
            clock=clock,
            notifier=self.channels,
            new_id=new_id,
            public_url="",
            timezone="UTC",
        )

    async def open(self) -> AlertDesk:
        """Add the channels."""
        for name in self._names:
            await self.channel(name)
        return self

    # --- settings

    async def channel(self, name: str, *, default=True, enabled=True, **settings) -> None:
        await self._put(
            DocumentKind.CHANNEL, name, {"default": default, "settings": settings}, enabled=enabled
        )

    async def rule(self, name: str = "rule", **fields: Any) -> None:
        await self._put(DocumentKind.RULE, name, rule_to_json(Rule(name=name, **fields)))

    async def quiet(self, name: str = "quiet", **fields: Any) -> None:
        """Begin a silence."""
        await self._put(DocumentKind.SILENCE, name, silence_to_json(Silence(name=name, **fields)))

    async def _put(self, kind: DocumentKind, name: str, data: Any, **more) -> None:
        now = self.clock.now()
        document = Document(
            kind=kind,
            namespace="default",
            name=name,
            created_at=now,
            updated_at=now,
            data=data,
            **more,
        )
        there = name in {one.name for one in await self.store.list_documents("default", kind)}
        assert await self.store.put_document(document, if_version=1 if there else None)

    # --- what happens

    async def monitor(self, name: str, **fields: Any) -> Monitor:
        now = self.clock.now()
        made = monitor(name, created_at=now, updated_at=now, **fields)
        watched = MonitorWithState(monitor=made, state=initial_state(made.spec, now))
        await self.store.add_monitor(watched, limit=1_000_000)
        self.known[name] = made
        return made

    async def job(self, name: str, **fields: Any) -> Job:
        made = job(name, **fields)
        limits = StorageLimits(max_jobs=1_000, max_bytes=2**40)
        await self.store.create_jobs([new_job(made)], limits=limits)
        self.known[name] = made
        return made

    async def say(self, said: ReportStatus, *names: str, **fields: Any) -> None:
        """Monitors report, which are made where they are not known; then time passes a second."""
        for name in names:
            if name not in self.known:
                await self.monitor(name)
        now = self.clock.now()
        heard = [(self.known[name].id, report(said, now, **fields)) for name in names]
        await self.store.ingest_reports(heard, apply_report)
        await self.wait(1_000)

    async def fail(self, *names: str, **fields: Any) -> None:
        await self.say(ReportStatus.FAILED, *names, **fields)

    async def succeed(self, *names: str) -> None:
        await self.say(ReportStatus.SUCCEEDED, *names)

    async def job_ends(self, name: str, *, cause: str | None = None, count: int = 0) -> None:
        """A job ends with so many failures in a row."""
        signal = Signal(
            kind=SubjectKind.JOB,
            id=self.known[name].id,
            sign=SignalKind.DOWN if count else SignalKind.UP,
            at=self.clock.now(),
            trouble=AlertType.FAILED if count else None,
            count=max(1, count),
            cause=cause,
        )
        assert isinstance(self.store, StoreBase)
        await self.store._write(lambda tx: add_signals(tx, [signal]))
        await self.wait(1_000)

    async def pause(self, name: str) -> None:
        now = self.clock.now()
        await self.change(
            name, lambda one: (one.monitor, pause(one.monitor, one.state, now, until=None))
        )

    async def revise(self, name: str, **fields: Any) -> None:
        """Change the definition of a monitor."""
        now = self.clock.now()

        def decide(one: MonitorWithState) -> Any:
            after = replace(one.monitor, spec=replace(one.monitor.spec, **fields))
            return after, apply_edit(after, one.monitor.spec, one.state, now)

        await self.change(name, decide)

    async def change(self, name: str, decide: Callable[[MonitorWithState], Any]) -> None:
        def change(one: MonitorWithState) -> MonitorEdit:
            after, step = decide(one)
            return MonitorEdit(monitor=after, step=step)

        await self.store.change_monitor(self.known[name].id, change)
        await self.wait(1_000)

    async def delete(self, name: str) -> None:
        await self.store.delete_monitor(self.known.pop(name).id, now=self.clock.now())
        await self.wait(1_000)

    async def by_hand(self, do: Callable[[IncidentState], IncidentState]) -> None:
        """Do something to the newest incident."""
        state = (await self.incidents())[0].state
        await self.store.change_incident(state.id, do)
        await self.wait(0)

    async def claim_messages(self, lease=HOUR):
        """Claim what is due, as a node that is slow to send it."""
        now = self.clock.now()
        token = Uuid7(self.clock.now)()
        return await self.store.claim_messages(token, now=now, until=now + lease, limit=9)

    # --- time

    async def wait(self, millis: Millis) -> None:
        """Let time pass, with a stop at each instant for which something waits."""
        until = self.clock.now() + millis
        while True:
            await self.step()
            now = self.clock.now()
            waiting = [
                await self.store.next_monitor_check(),
                await self.store.next_alert_due(now),
                None if self.outbox_sleeps else await self.store.next_message_due(),
            ]
            following = min((one for one in waiting if one is not None), default=until + 1)
            if now >= until and following > now:
                return
            self.clock.pass_by(max(0, min(until, following) - now))

    async def sleep(self, millis: Millis) -> None:
        """Let time pass while no node runs; then one starts."""
        self.clock.pass_by(millis)
        self.start()
        await self.check_monitors()

    async def step(self) -> None:
        """Look once, as each node does again and again: nobody was away meanwhile."""
        await self.store.record_availability(self.clock.now(), gap=FOREVER)
        await self.check_monitors()

    async def check_monitors(self) -> None:
        """Look once, whatever has happened since the last time."""
        now = self.clock.now()
        await self.silence.step(now)
        await self.timers.step(now)
        if not self.outbox_sleeps:
            await self.outbox.step(now)
            await self.outbox.finish(10)

    # --- what came of it

    def news(self) -> list[str]:
        """What channels were told since the last question, changes that nobody notices left out."""
        found = [
            str(one)
            for one in self.channels.news
            if one.notice.notification_type != NotificationType.CHANGED
        ]
        self.channels.news.clear()
        return found

    async def incidents(self) -> list[IncidentView]:
        """Newest first."""
        return list((await self.store.list_incidents(IncidentQuery())).items)

    async def down(self) -> dict[int, list[str]]:
        """The names of what is down, by the number of its incident."""
        found = defaultdict(list)
        for view in await self.incidents():
            if view.state.open:
                found[view.state.number] = [
                    one.name for one in view.subjects if one.recovered_at is None
                ]
        return dict(found)
