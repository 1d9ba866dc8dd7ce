"""What a batch of finished runs means for their jobs."""

from collections.abc import Callable, Mapping, Sequence
from collections.abc import Set as AbstractSet

from tocsin.domain.alerts.detection.job_deadlines import needs_deadline
from tocsin.domain.alerts.detection.job_signals import is_miss
from tocsin.domain.alerts.detection.unproven_jobs import is_chosen_skip, lacks_proof
from tocsin.domain.backfills.model import fails_job
from tocsin.domain.executions.missed_runs import is_excused
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.stats.counters import ExecutionCounters, floor_to_minute

# Enum members bound to module names for speed: see domain/value.py.
_SUCCEEDED = State.SUCCEEDED
_FAILED = State.FAILED
_BACKFILL = TriggerKind.BACKFILL


class Outcomes:
    """Finished runs, sorted by what follows from them.

    A misfire of a job whose id is in ``running`` is only counted. A backfill's run affects its
    job's health only if it is a success that ``counts_for_job`` accepts, or a failure that
    ``fails_job`` does.
    """

    def __init__(
        self,
        runs: Sequence[Execution],
        running: AbstractSet[str],
        counts_for_job: Callable[[Execution], bool],
    ) -> None:
        self.counts: dict[tuple[Millis, str, bool], ExecutionCounters] = {}
        """By minute, namespace, and whether the runs were skipped or cancelled but not missed."""
        self.reruns: list[Execution] = []
        """Runs that are for an earlier period or have a window, and so may concern a backfill."""
        self.results: list[Execution] = []
        """The successes and failures that affect their job's health."""
        self.lost: list[Execution] = []
        """Skipped or cancelled runs after which their job must succeed by a deadline."""
        self.missed: dict[str, Execution] = {}
        self.purged: dict[str, Execution] = {}
        self.replaced: dict[str, Execution] = {}
        """Calls that a newer run has aborted."""
        self.waited: list[Execution] = []
        """Other runs that ended after a wait for parents."""
        self.chosen: list[Execution] = []
        """Runs that were skipped on purpose, which counts as proof for the safety net."""
        self.unproven: list[Execution] = []
        """Scheduled runs without a result that are neither ``chosen`` nor ``lost``."""
        by_minute, results = self.counts, self.results
        for run in runs:
            if run.finished_at is None:
                continue
            state = run.state
            excused = state is not _SUCCEEDED and is_excused(run)
            key = (floor_to_minute(run.finished_at), run.namespace, excused)
            counts = by_minute.get(key)
            if counts is None:
                counts = by_minute[key] = ExecutionCounters()
            counts.add(run)
            if run.original_fire_time is not None:
                self.reruns.append(run)
                if run.trigger is _BACKFILL and not (
                    counts_for_job(run) if state is _SUCCEEDED else fails_job(run)
                ):
                    continue
            elif run.context is not None and run.context.since is not None:
                self.reruns.append(run)
            if state is _SUCCEEDED or state is _FAILED:
                results.append(run)
            elif run.reason is not Reason.MISFIRE or run.job_id not in running:
                self._add_without_result(run)

    def _add_without_result(self, run: Execution) -> None:
        if is_chosen_skip(run):
            self.chosen.append(run)
        elif lacks_proof(run) and not (is_miss(run) or needs_deadline(run)):
            self.unproven.append(run)
        if run.reason is Reason.REPLACED and run.owner is not None:
            self.replaced[run.job_id] = run
        if run.reason is Reason.PURGED:
            self.purged[run.job_id] = run
        elif is_miss(run):
            self.missed[run.job_id] = run
            self.lost.append(run)
        elif needs_deadline(run):
            self.lost.append(run)
        elif run.parent_wait is not None:
            self.waited.append(run)


class Streaks:
    """What a batch of results does to each job's consecutive failures.

    A success ends them only if ``makes_up_for`` accepts it for the job's failures: those in this
    batch, and the ``earlier`` ones, by job id.
    """

    def __init__(
        self,
        results: Sequence[Execution],
        earlier: Mapping[str, Sequence[Execution]],
        makes_up_for: Callable[[Execution, Sequence[Execution]], bool],
    ) -> None:
        self.last: dict[str, Execution] = {}
        self.failures: dict[str, int] = {}
        self.failing_since: dict[str, Millis] = {}
        self.reset_by: dict[str, Execution] = {}
        """By job id, the success in this batch after which the job began to fail again."""
        self.ignored: set[str] = set()
        """The ids of the successes that do not count."""
        last, failures = self.last, self.failures
        failed = {job_id: list(runs) for job_id, runs in earlier.items()}
        for result in results:
            job_id = result.job_id
            if result.state is _FAILED:
                self._add_failure(result)
                failed.setdefault(job_id, []).append(result)
                continue
            if job_id in failed:
                if failed[job_id] and not makes_up_for(result, failed[job_id]):
                    self.ignored.add(result.id)
                    continue
                del failed[job_id]
                failures.pop(job_id, None)
            last[job_id] = result

    def _add_failure(self, result: Execution) -> None:
        job_id = result.job_id
        if job_id not in self.failures:
            self.failing_since[job_id] = result.finished_at or 0
            if job_id in self.last:
                self.reset_by[job_id] = self.last[job_id]
        self.last[job_id] = result
        self.failures[job_id] = self.failures.get(job_id, 0) + 1
