"""A node's part in the demonstration: adding it at the start, and reporting to its monitors."""

import structlog

from tocsin.domain.errors import TocsinError
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.loop import MaintenanceTask
from tocsin.services.demo.service import DemoService
from tocsin.services.monitors.ping_urls import Ping, PingService

log = structlog.stdlib.get_logger("tocsin")

_INTERVAL: Millis = 5 * SECOND


async def prepare_demo(demo: DemoService, url: str, *, is_wanted: bool) -> None:
    """Install the demonstration, or else warn if it is in the database. The node starts anyway."""
    try:
        if is_wanted:
            await demo.install(url)
        elif (members := await demo.members()).jobs or members.monitors:
            log.warning(
                "demo.left",
                meaning="the demonstration's jobs and monitors fail without --demo",
                remedy="run `tocsin demo remove`, or start with --demo",
            )
    except TocsinError as error:
        log.warning("demo.failed", error=str(error))


class DemoReporter:
    """Stands in for the programs that the demonstration's monitors watch."""

    def __init__(self, demo: DemoService, pings: PingService) -> None:
        self._demo = demo
        self._pings = pings

    def maintenance_task(self) -> MaintenanceTask:
        """Return the task that calls ``step``."""
        return MaintenanceTask(name="demo", interval=_INTERVAL / SECOND, step=self.step)

    async def step(self, now: Millis) -> None:
        """Report a success to each monitor that is new, unknown after an outage, or about due."""
        for current in (await self._demo.members()).monitors:
            state = current.state
            is_due = state.due_at is not None and state.due_at <= now + 2 * _INTERVAL
            is_unproven = state.health in {Health.NEW, Health.UNKNOWN}
            if state.health is Health.PAUSED or not (is_due or is_unproven):
                continue
            size = 48_000_000 + now % 999_983
            body = f"bytes={size}".encode() if current.monitor.spec.expect else None
            await self._pings.ingest(
                Ping(ping_id=current.monitor.ping_id, status=ReportStatus.SUCCEEDED, body=body)
            )
