"""Repeating a check in the background, and keeping its problem for the node's heartbeats."""

from collections.abc import Sequence

import structlog

from tocsin.domain.components.problem import Problem
from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.sentences import capitalize
from tocsin.engine.loop import MaintenanceTask
from tocsin.node.checks.registry import Check

log = structlog.stdlib.get_logger("tocsin")


class CheckRepeater:
    """Turns the lasting findings of one check into a problem."""

    def __init__(self, check: Check) -> None:
        self._check = check
        self._failing_since: Millis | None = None
        self._reported: Sequence[Finding] = ()
        self._problems: list[Problem] = []

    def maintenance_task(self) -> MaintenanceTask:
        """Return the periodic task that runs the check."""
        name = f"check {self._check.kind.name}"
        return MaintenanceTask(name=name, interval=self._delay, step=self.step, on_followers=True)

    def problems(self, _now: Millis) -> list[Problem]:
        """Return the problem that the last step found, if any."""
        return self._problems

    def _delay(self) -> float:
        return (MINUTE if self._problems else self._check.interval) / SECOND

    async def step(self, now: Millis) -> None:
        """Run the check once. If it cannot run, its last result stands."""
        check = self._check
        try:
            findings = (await check.run()).findings
        except (StoreError, OSError) as error:
            log.debug("check.incomplete", kind=check.kind.name, error=str(error))
            return
        if not findings:
            self._failing_since, self._reported, self._problems = None, (), []
            return
        since = self._failing_since = min(self._failing_since or now, now)
        # Findings quote measurements, and each new text would edit the incident's messages.
        if now - since < check.after or len(findings) == len(self._reported):
            return
        cause = mask_credentials("; ".join(finding.problem for finding in findings))
        remedy = f"{capitalize(findings[0].remedy)}."
        self._reported = findings
        self._problems = [
            check.kind.problem(check.name, cause=capitalize(cause), remedy=remedy, since=since)
        ]
