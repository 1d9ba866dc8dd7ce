"""Running the period of a finished execution again, which every kind of retry ends in."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.dependencies.offers import is_on_all_runners
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import (
    Execution,
    TriggerKind,
)
from tocsin.domain.executions.run_context import as_starter, update_context
from tocsin.domain.executions.waiting_retries import was_just_retried
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, Json
from tocsin.domain.periods.parents import needs_parents
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.domain.periods.repeats import (
    Repeat,
    find_covering_run,
    find_duplicate_run,
    find_repeats,
    omit_further_tries,
)
from tocsin.domain.periods.reruns import Consent, build_rerun
from tocsin.domain.periods.same_work import is_done_by_later_run
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.periods.warnings import warn_of_repeats
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.executions.manual_runs import require_own_runners, retry_context
from tocsin.services.executions.requests import RequestedExecution, RunRequestService
from tocsin.store.port.executions import NamedPeriod


@dataclass(frozen=True, kw_only=True, slots=True)
class RetryTiming:
    """When one execution of a bulk retry is scheduled, so that the retries do not start at once."""

    fire_time: Millis
    due: Millis


class PeriodRetries(RunRequestService):
    """Finds the periods of finished executions, and retries one at a time."""

    async def find_repeats(
        self, finished: Sequence[Execution], jobs: Mapping[str, Job], *, in_bulk: bool = False
    ) -> list[Repeat]:
        """Return the periods of finished executions, oldest first."""

        def read(reader: PeriodReader) -> list[Repeat]:
            found = find_repeats(reader, finished, jobs)
            return omit_further_tries(reader, found, jobs) if in_bulk else found

        return await self._store.read_periods(read, now=self._now())

    async def warn_of_repeats(
        self, entries: Sequence[Entry], on_repeat: OnRepeat, *, is_single: bool = False
    ) -> list[str]:
        """Warn if these retries may do work twice, or raise ``Conflict`` if that is refused."""
        warn = partial(warn_of_repeats, entries=entries, on_repeat=on_repeat, is_single=is_single)
        return await self._store.read_periods(warn, now=self._now()) if entries else []

    def refuse_second_request(self, success: Execution) -> None:
        """Raise ``Conflict`` if a run has just succeeded at a retry that a request had started."""
        if was_just_retried(success, self._now()):
            raise Conflict(
                f"run {success.id} was already retried, and has succeeded; to run its period once "
                "more, use the option repeat (--repeat)",
                code="already_retried",
            )

    async def omit_done(self, repeats: Sequence[Repeat], jobs: Mapping[str, Job]) -> list[Repeat]:
        """Leave out the undone periods whose work a later run has done."""

        def read(reader: PeriodReader) -> list[Repeat]:
            reader.preload([run.job_id for run, _ in repeats])
            return [
                Repeat(run, period)
                for run, period in repeats
                if not (period.is_undone and is_done_by_later_run(reader, jobs[run.job_id], period))
            ]

        return await self._store.read_periods(read, now=self._now())

    async def find_busy(self, jobs: Sequence[Job]) -> set[str]:
        """Return the ids of those jobs that have an unfinished run."""

        def read(reader: PeriodReader) -> set[str]:
            reader.preload([job.id for job in jobs])
            return {job.id for job in jobs if reader.has_unfinished_runs(job)}

        return await self._store.read_periods(read, now=self._now())

    async def prepare_retry(self, ref: str) -> tuple[Execution, Job]:
        """Return a finished execution and its job.

        Raises ``NotFound`` if either no longer exists, and ``Conflict`` (``not_final``) if the
        execution is unfinished.
        """
        executions = self._executions.with_scope(self._scope)
        before = await executions.get(ref)
        if before.live:
            raise not_final_error(before)
        return before, (await executions.get_job(before.job_id)).job

    async def start_retry(
        self, run: Execution, job: Job, keyed: IdempotencyKey | None
    ) -> RequestedExecution:
        """Start the retry that an unfinished run waits for; raises ``Conflict`` if it has none."""
        now, subject = self._now(), AuditSubject(type="execution", id=run.id, name=run.job_name)
        details: Json = {"execution": run.id}
        entry = self._new_audit_entry("execution.retry", subject, {"state": run.state}, details)
        request = keyed.to_record([run.id], now) if keyed else None
        waiting = await self._store.start_retry(run.id, now=now, request=request, audit=[entry])
        if waiting is None:
            raise not_final_error(run)
        run, started = waiting
        requested = self._report_waiting_retry(job, run, started)
        return replace(requested, warnings=()) if started else requested

    async def check_runners(self, names: Sequence[str], before: Execution, job: Job) -> None:
        """Raise ``InvalidInput`` unless the retry of a run can be given to these runners."""
        require_own_runners(names, job, await self._store.list_runners(job.namespace))
        if is_on_all_runners(job.spec) or (before.skipped_count or 1) > 1:
            message = "are accepted only for one run on one host; trigger the job with them instead"
            raise InvalidInput.of("runners", message, "conflict")

    async def retry_period(
        self,
        repeat: Repeat,
        *,
        consent: Consent | None = None,
        keyed: IdempotencyKey | None = None,
        slot: RetryTiming | None = None,
        runners: Sequence[str] = (),
    ) -> RequestedExecution:
        """Run a period again with the same input, now or in a ``slot``.

        Without ``consent``, the user has named its execution, and the run waits for no parent.
        If another run makes it needless, that one is returned as replayed. Raises the errors of
        ``prepare_retry``, and ``Conflict`` if the job is cancelled.
        """
        before, job = await self.prepare_retry(repeat.execution.id)
        period = repeat.period
        now = self._now()
        slot = slot or RetryTiming(fire_time=now, due=now)
        context = retry_context(Repeat(before, period), job)
        context = update_context(context, started_by=as_starter(self._scope.actor))
        if runners:
            context = update_context(context, runners=tuple(sorted(set(runners))))
        execution = build_rerun(
            job,
            period,
            before,
            trigger=TriggerKind.RETRY,
            context=context,
            salt=self._new_id(),
            now=slot.fire_time,
        )
        execution = replace(execution, due=slot.due, available_at=slot.due)
        if consent is None:
            check = NamedPeriod(
                key=period.key,
                find_duplicate=partial(find_duplicate_run, before),
                supersedes=True,
            )
        else:
            find_duplicate = partial(find_covering_run, consent=consent)
            check = NamedPeriod(key=period.key, find_duplicate=find_duplicate)
            if needs_parents(job, period):
                execution = await_parents(execution, now, period.needs)
        subject = AuditSubject(type="execution", id=before.id, name=before.job_name)
        details: dict[str, Json] = {"execution": execution.id}
        details |= {"runners": list(runners)} if runners else {}
        details |= {} if execution.input is None else {"has_body": True}
        entry = self._new_audit_entry("execution.retry", subject, {"state": before.state}, details)
        return await self._store_execution(job, execution, keyed, now, entry, period=check)


def not_final_error(run: Execution) -> Conflict:
    """Build the error for the retry of an unfinished run."""
    return Conflict(
        f"run {run.id} has not ended; a run can be retried when it has, or while it waits for its "
        "next attempt",
        code="not_final",
    )
