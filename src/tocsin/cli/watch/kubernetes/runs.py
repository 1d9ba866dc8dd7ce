"""Derive reports from the changes of CronJobs, Jobs and pods."""

from collections.abc import Iterator
from typing import Any, Literal

from msgspec import Struct

from tocsin.cli.watch.kubernetes.objects import CronJob, Job, Outcome, Pod, scheduled_run
from tocsin.cli.watch.reporter import Report
from tocsin.domain.instant import MINUTE, SECOND, Millis

SETTLE: Millis = SECOND
"""How long a result waits for changes of its pods and CronJob, which come by other connections."""

REPLAY_MARGIN: Millis = MINUTE
"""Results are not seen in the order of their times. Tocsin ignores those that it already has."""

MAX_OBSTACLES = 5
"""How many different reasons for waiting are reported per run."""


class _Run(Struct):
    """A Job whose result has not been reported yet."""

    job: Job
    started_at: Millis | None = None
    cause: str | None = None
    obstacles: tuple[str, ...] = ()
    is_deleted: bool = False
    is_lost: bool = False
    """It vanished while no watch was open, so it may have succeeded."""
    is_start_reported: bool = False
    report_at: Millis | None = None


class RunTracker:
    """The state of a cluster's CronJobs and their runs. Objects are identified by UID."""

    def __init__(self, *, since: Millis, obstacle_after: Millis) -> None:
        """Ignore results before ``since``, and waits that are shorter than ``obstacle_after``."""
        self._since = since
        self._obstacle_after = obstacle_after
        self._cron_jobs: dict[str, CronJob] = {}
        self._entries_changed = True
        self._runs: dict[str, _Run] = {}
        self._ended: set[str] = set()
        self._pods: dict[str, dict[str, Pod]] = {}
        self._pod_jobs: dict[str, str] = {}
        self._successes: dict[str, Millis] = {}
        self._outcomes: dict[str, Outcome] = {}
        self._had_gap = False
        self._gap = range(0)
        """The times of results that the last gap may have hidden."""
        self._seen_until = since
        """Earlier results have been seen, even if a watch has hung unnoticed."""

    def set_cron_job(self, uid: str, cron_job: CronJob | None) -> None:
        """Record a CronJob's change or deletion."""
        before = self._cron_jobs.pop(uid, None)
        if cron_job is None:
            self._successes.pop(uid, None)
        else:
            self._cron_jobs[uid] = cron_job
        self._entries_changed |= (before and before.entry) != (cron_job and cron_job.entry)

    def set_cron_jobs(self, cron_jobs: dict[str, CronJob]) -> None:
        """Replace all CronJobs."""
        for uid in self._cron_jobs.keys() | cron_jobs.keys():
            self.set_cron_job(uid, cron_jobs.get(uid))

    def set_job(self, uid: str, job: Job | None) -> None:
        """Record a Job's change or deletion."""
        if job is None:
            self._ended.discard(uid)
            if run := self._runs.get(uid):
                run.is_deleted = True
        elif run := self._runs.get(uid):
            run.job = job
        elif job.ended_at is not None and job.ended_at < self._since:
            self._ended.add(uid)
        elif uid not in self._ended:
            self._runs[uid] = _Run(job)

    def set_jobs(self, jobs: dict[str, Job]) -> None:
        """Replace all Jobs, after a time in which changes may have been missed."""
        self._had_gap = True
        self._ended &= jobs.keys()
        for uid, run in self._runs.items():
            if uid not in jobs and not run.is_deleted:
                run.is_deleted = run.is_lost = True
        for uid, job in jobs.items():
            self.set_job(uid, job)

    def add_outcome(self, _uid: str, outcome: Outcome | None) -> None:
        """Record the event about a Job's end."""
        if outcome is not None:
            self._outcomes[outcome.job] = outcome

    def add_outcomes(self, outcomes: dict[str, Outcome]) -> None:
        """Record a list of such events."""
        self._outcomes |= {outcome.job: outcome for outcome in outcomes.values()}

    def set_pod(self, uid: str, pod: Pod | None) -> None:
        """Record a pod's change or deletion. Its run keeps what a deleted pod has shown."""
        if pod is not None:
            self._pod_jobs[uid] = pod.job
            self._pods.setdefault(pod.job, {})[uid] = pod
        elif (job := self._pod_jobs.pop(uid, None)) is not None:
            if run := self._runs.get(job):
                self._read_pods(job, run)
            del self._pods[job][uid]
            if not self._pods[job]:
                del self._pods[job]

    def set_pods(self, pods: dict[str, Pod], *, refusals: bool) -> None:
        """Replace all real pods, or all refused ones."""
        for uid, job in list(self._pod_jobs.items()):
            if uid not in pods and (not self._pods[job][uid].created_at) == refusals:
                self.set_pod(uid, None)
        for uid, pod in pods.items():
            self.set_pod(uid, pod)

    def take_entries(self) -> list[dict[str, Any]] | None:
        """Return all entries, or ``None`` if they have not changed since the last call."""
        if not self._entries_changed:
            return None
        self._entries_changed = False
        ordered = sorted(self._cron_jobs.values(), key=lambda cron_job: cron_job.key)
        return [cron_job.entry for cron_job in ordered]

    def take_reports(self, now: Millis) -> list[Report]:
        """Return what has happened since the last call."""
        if self._had_gap:
            self._gap = range(self._seen_until, now + SETTLE)
        self._seen_until = max(self._since, now - self._obstacle_after - REPLAY_MARGIN)
        reports = list(self._unseen_outcomes())
        for uid, run in list(self._runs.items()):
            cron_job, waiting = self._cron_jobs.get(run.job.cron_job), self._read_pods(uid, run)
            if run.job.ended_at is None and not run.is_deleted:
                reports += self._progress(cron_job, run, waiting, now) if cron_job else ()
            elif run.report_at is None:
                run.report_at = now + SETTLE
            elif run.report_at <= now:
                outcome = self._outcomes.pop(uid, None)
                reports += self._result(cron_job, run, outcome, waiting, now) if cron_job else ()
                del self._runs[uid]
                if not run.is_deleted:
                    self._ended.add(uid)
        if self._had_gap:
            self._had_gap = False
            reports += self._unseen_successes()
        return reports

    @property
    def is_settling(self) -> bool:
        """Whether results have been seen but not yet returned."""
        return any(run.report_at is not None for run in self._runs.values())

    def _read_pods(self, uid: str, run: _Run) -> str | None:
        """Copy the first start and the last failure to a run; return why its newest pod waits."""
        pods = sorted(self._pods.get(uid, {}).values(), key=lambda pod: pod.created_at)
        for pod in pods:
            if run.started_at is None and pod.started_at is not None:
                # The first start may be lost, and Tocsin would take a later one for a heartbeat.
                is_retry = run.job.has_retried or pod.has_restarted
                run.started_at = run.job.created_at if is_retry else pod.started_at
            # A pod that never ran is deleted because its Job has failed, and not the reverse.
            run.cause = (pod.failure if pod.started_at else pod.waiting or pod.failure) or run.cause
        return pods[-1].waiting if pods else None if run.started_at else "the Job has no pod"

    def _progress(
        self, cron_job: CronJob, run: _Run, waiting: str | None, now: Millis
    ) -> Iterator[Report]:
        if run.job.is_manual:
            return
        if run.started_at is not None and not run.is_start_reported:
            run.is_start_reported = True
            yield Report(cron_job.key, "started", run.job.run, run.started_at)
        if waiting is None or now - run.job.created_at < self._obstacle_after:
            return
        reason = waiting.partition(":")[0]
        if reason not in run.obstacles and len(run.obstacles) < MAX_OBSTACLES:
            run.obstacles += (reason,)
            yield Report(cron_job.key, "log", run.job.run, now, f"a pod cannot start: {waiting}")

    def _result(
        self,
        cron_job: CronJob,
        run: _Run,
        outcome: Outcome | None,
        waiting: str | None,
        now: Millis,
    ) -> Iterator[Report]:
        job = run.job
        ended_at, failure = job.ended_at, job.failure
        if ended_at is None and outcome is not None:
            ended_at, failure = outcome.at, outcome.failure
        if ended_at is None:
            if job.is_manual:
                return  # Somebody has cancelled it.
            if run.is_lost and (cron_job.succeeded_at or 0) >= job.created_at:
                ended_at = cron_job.succeeded_at
            elif run.started_at is None:
                return  # It is a missed run, unless another Job takes its place.
            elif run.is_lost:
                failure = "the Job was deleted while Kubernetes could not be watched"
            else:
                failure = "the Job was deleted before it finished"
        ended_at = ended_at or now
        if failure is None:
            self._successes[job.cron_job] = max(ended_at, self._successes.get(job.cron_job, 0))
        elif job.ended_at is not None and (cause := run.cause or waiting):
            failure = f"{cause}; {failure}"
        duration = max(0, ended_at - (run.started_at or job.created_at))
        status: Literal["failed", "succeeded"] = "failed" if failure else "succeeded"
        yield Report(cron_job.key, status, job.run, ended_at, failure, duration, job.is_manual)

    def _unseen_outcomes(self) -> Iterator[Report]:
        """Report the Jobs that came and went during a gap. Their events may arrive after it."""
        owners: dict[str, str] = {}
        for uid, outcome in list(self._outcomes.items()):
            is_unseen = outcome.at in self._gap and uid not in self._ended
            if uid in self._runs or (not is_unseen and outcome.at >= self._seen_until):
                continue  # Its Job may still vanish in a gap.
            del self._outcomes[uid]
            if not is_unseen:
                continue
            owners = owners or {cron_job.key: uid for uid, cron_job in self._cron_jobs.items()}
            if (owner := owners.get(outcome.key)) is None:
                continue
            # If the Job's end was reported, this must not be later, or it would count as a retry.
            at = outcome.at - SECOND
            if outcome.failure is None:
                self._successes[owner] = max(outcome.at, self._successes.get(owner, 0))
                yield Report(outcome.key, "succeeded", outcome.run, at)
            else:
                yield Report(outcome.key, "failed", outcome.run, at, outcome.failure)

    def _unseen_successes(self) -> Iterator[Report]:
        """Report each CronJob's last success during a gap, if its Job and its event are gone."""
        known = dict(self._successes)
        for uid, run in self._runs.items():
            job = run.job
            if (outcome := self._outcomes.get(uid)) and outcome.failure is None:
                known[job.cron_job] = max(outcome.at, known.get(job.cron_job, 0))
            elif job.failure is None and job.ended_at is not None:
                known[job.cron_job] = max(job.ended_at, known.get(job.cron_job, 0))
        for uid, cron_job in self._cron_jobs.items():
            at, scheduled_at = cron_job.succeeded_at, cron_job.scheduled_at or 0
            if at is not None and at >= self._since and at > known.get(uid, 0):
                self._successes[uid] = at
                is_last = 0 < scheduled_at <= at
                name = scheduled_run(cron_job.key, scheduled_at) if is_last else f"success-{at}"
                yield Report(cron_job.key, "succeeded", name, at)
