"""Retry the runs that failed or were missed during an incident, spaced out over time."""

from typing import Annotated, Protocol

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import FOREVER
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.domain.periods.repeats import is_missed_run
from tocsin.domain.periods.state import has_given_up
from tocsin.services.alerts.incidents import IncidentService
from tocsin.services.common.durations import require_duration
from tocsin.services.common.schemas import Duration, RepeatUncertain
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.services.executions.manual_retries import is_runnable
from tocsin.services.executions.retry_scheduler import (
    DEFAULT_INTERVAL,
    MAX_INTERVAL,
    BulkRetryResult,
    RetryScheduler,
)
from tocsin.store.port import AlertStore, JobStore


class _Store(AlertStore, JobStore, Protocol): ...


@with_config(STRICT)
class IncidentRetriesIn(TypedDict, total=False):
    """Which of an incident's failed executions to retry, and how fast."""

    latest_only: Annotated[bool | None, Field(description="Only each job's last failure.")]
    interval: Annotated[
        Duration, Field(description="Time between two retries; up to 1m, by default 1s.")
    ]
    repeat_uncertain: RepeatUncertain
    dry_run: Annotated[bool | None, Field(description="Only count them.")]


class IncidentRetryService(ScopedService):
    """Retries the runs that failed or were missed during an incident, each at most once."""

    def __init__(
        self, *, store: _Store, incidents: IncidentService, scheduler: RetryScheduler
    ) -> None:
        self._store = store
        self._incidents = incidents
        self._scheduler = scheduler

    async def retry(
        self, ref: str, data: object, *, on_repeat: OnRepeat = OnRepeat.UNSAID
    ) -> BulkRetryResult:
        """Schedule the retries of an open or closed incident, oldest first; a dry run only counts.

        Raises ``InvalidInput`` for an invalid request, and ``NotFound`` for an unknown incident.
        """
        fields = validate_input(IncidentRetriesIn, data)
        raw = fields.get("interval")
        interval = (
            DEFAULT_INTERVAL if raw is None else require_duration(raw, "interval", 0, MAX_INTERVAL)
        )
        state, subjects = await self._incidents.with_scope(self._scope).get_with_all_subjects(ref)
        jobs = await self._store.resolve_jobs(
            self._scope.namespace,
            [subject.id for subject in subjects if subject.kind is SubjectKind.JOB],
        )
        # A caller who is limited to tags sees an incident open with the last failures of their own
        # jobs. Those before a relapse belong to it too.
        whole = await self._store.find_incident(self._scope.namespace, state.id)
        opened_at = state.opened_at if whole is None else whole.state.opened_at
        periods = {
            subject.id: (
                min(subject.since, opened_at),
                subject.recovered_at or state.closed_at or FOREVER,
            )
            for subject in subjects
            if is_runnable(jobs.get(subject.id)) and self._scope.can_see(jobs[subject.id])
        }
        by_id = {subject.id: subject for subject in subjects}
        unsuccessful = await self._store.list_unsuccessful(periods)
        selection = await self._scheduler.select(
            [
                execution
                for execution in unsuccessful
                if _belongs_to_incident(execution, jobs[execution.job_id], by_id[execution.job_id])
            ],
            jobs,
            latest_only=bool(fields.get("latest_only")),
            repeat_uncertain=bool(fields.get("repeat_uncertain")),
            omit_done=True,
        )
        result, _ = await self._scheduler.with_scope(self._scope).schedule(
            selection,
            interval=interval,
            dry_run=bool(fields.get("dry_run")),
            on_repeat=on_repeat,
        )
        return result


def _belongs_to_incident(execution: Execution, job: Job, subject: Subject) -> bool:
    """Whether an execution failed, or is a run that the incident reports as not done."""
    if execution.state is State.FAILED or has_given_up(job, execution):
        return True
    reported = subject.trouble is AlertType.MISSED or execution.id == subject.execution_id
    return reported and is_missed_run(execution)
