"""Derive reports from the changes of CronJobs, Jobs and pods."""

from collections.abc import Callable, Iterator
from typing import Any, Literal

from msgspec import Struct

from tocsin.cli.watch.kubernetes.objects import CronJob, Job, Outcome, scheduled_run
from tocsin.cli.watch.kubernetes.pods import Log, Pod
from tocsin.cli.watch.reporter import Report
from tocsin.domain.instant import MINUTE, SECOND, Millis, format_instant

SETTLE: Millis = SECOND
"""How long a result waits for changes of its pods and CronJob, which come by other connections."""

REPLAY_MARGIN: Millis = MINUTE
"""Results are not seen in the order of their times. Tocsin ignores those that it already has."""

MAX_OBSTACLES = 5
"""How many different reasons for waiting are reported per run."""

_WAITS = "a pod cannot start: "

STRANDED_AFTER = 4
"""Intervals in which other containers may follow a failed main one, so that the Job can retry."""


class _Run(Struct):
    """A Job whose result has not been reported yet."""

    job: Job
    started_at: Millis | None = None
    cause: str | None = None
    has_waited: bool = False
    """Whether the cause is a wait, which a working pod disproves."""
    node: str | None = None
    log: Log | None = None
    stranded_at: Millis | None = None
    is_stranding_reported: bool = False
    obstacles: tuple[str, ...] = ()
    is_deleted: bool = False
    is_lost: bool = False
    """It vanished while no watch was open, so it may have succeeded."""
    is_start_reported: bool = False
    report_at: Millis | None = None


class RunTracker:
    """The state of a cluster's CronJobs and their runs. Objects are identified by UID."""

    def __init__(
        self,
        *,
        since: Millis,
        obstacle_after: Millis,
        read_log: Callable[[str, Log | None], str | None],
    ) -> None:
        """Ignore results before ``since``, and waits that are shorter than ``obstacle_after``."""
        self._since = since
        self._obstacle_after = obstacle_after
        self._cron_jobs: dict[str, CronJob] = {}
        self._by_key: dict[str, CronJob] = {}
        self._read_log = read_log
        self._discovered: set[str] = set()
        self._last_ended: dict[str, tuple[str, Job]] = {}
        """By key, the newest Job that ended before ``since``, with its UID."""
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
        if cron_job is not None:
            self._cron_jobs[uid] = self._by_key[cron_job.key] = cron_job
            if before is None:
                self._discovered.add(cron_job.key)
        elif before is not None and self._by_key.get(before.key) is before:
            del self._by_key[before.key]
            self._successes.pop(before.key, None)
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
            last = self._last_ended.get(job.key)
            if last is None or (last[1].ended_at or 0) < job.ended_at:
                self._last_ended[job.key] = uid, job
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

    def take_last_runs(self) -> dict[str, dict[str, Any]]:
        """Return the ``last_run`` of each CronJob that was found since the last call, by key."""
        keys, self._discovered = self._discovered, set()
        if not keys:
            return {}
        ordered = sorted(self._runs.items(), key=lambda item: item[1].job.created_at)
        newest = {run.job.key: uid for uid, run in ordered if not run.job.is_manual}
        return {
            key: last | {"at": format_instant(last["at"])}
            for key in keys & self._by_key.keys()
            if (last := self._find_last_run(self._by_key[key], newest.get(key)))
        }

    def _find_last_run(self, cron_job: CronJob, current: str | None) -> dict[str, Any] | None:
        uid, ended = self._last_ended.pop(cron_job.key, ("", None))
        ended_at, scheduled_at = (ended and ended.ended_at) or 0, cron_job.scheduled_at or 0
        if current and self._runs[current].job.ended_at is not None:
            return None  # Its result is about to be reported.
        if ended and ended.failure and ended_at > (cron_job.succeeded_at or 0):
            self._read_pods(uid, run := _Run(ended))
            error = "; ".join(filter(None, (run.cause, ended.failure)))
            output = self._read_log(cron_job.key, run.log)
            return {"status": "failed", "at": ended_at, "error": error, "message": output}
        if current:
            waiting = self._read_pods(current, run := self._runs[current])
            if run.stranded_at and run.stranded_at < self._since - REPLAY_MARGIN:
                return {"status": "failed", "at": run.stranded_at, "error": _describe_stranded(run)}
            if waiting:
                return {"status": "waiting", "at": run.job.created_at, "error": _WAITS + waiting}
            return {"status": "started", "at": run.started_at or run.job.created_at}
        if cron_job.has_failed and ended_at < scheduled_at < self._since:
            error = "its last Job is gone, and Kubernetes recorded no success for it"
            return {"status": "failed", "at": scheduled_at, "error": error}
        times = ended_at, scheduled_at, cron_job.succeeded_at or 0
        return {"status": "idle", "at": max(times) or cron_job.created_at}

    def take_reports(self, now: Millis) -> list[Report]:
        """Return what has happened since the last call."""
        if self._had_gap:
            self._gap = range(self._seen_until, now + SETTLE)
        self._seen_until = max(self._since, now - self._obstacle_after - REPLAY_MARGIN)
        reports = list(self._unseen_outcomes())
        for uid, run in list(self._runs.items()):
            cron_job, waiting = self._by_key.get(run.job.key), self._read_pods(uid, run)
            if run.job.ended_at is None and not run.is_deleted:
                reports += self._progress(cron_job, run, waiting, now) if cron_job else ()
            elif run.report_at is None:
                run.report_at = now + SETTLE
            # A CronJob that is created anew within an interval never leaves the inventory.
            elif run.report_at + (0 if cron_job else self._obstacle_after) <= now:
                outcome = self._outcomes.pop(uid, None)
                reports += self._result(cron_job, run, outcome, waiting, now) if cron_job else ()
                del self._runs[uid]
                if not run.is_deleted:
                    self._ended.add(uid)
        if self._had_gap:
            self._had_gap = False
            reports += self._unseen_successes()
        return reports

    def list_live(self) -> list[tuple[str, str]]:
        """Return the entry's key and the run id of each started run that has no result yet."""
        return [
            (run.job.key, run.job.run)
            for run in self._runs.values()
            if run.is_start_reported and run.report_at is None and not run.is_stranding_reported
        ]

    @property
    def is_settling(self) -> bool:
        """Whether results have been seen but not yet returned."""
        return any(run.report_at is not None for run in self._runs.values())

    def _read_pods(self, uid: str, run: _Run) -> str | None:
        """Copy the first start and the last failure to a run; return why its newest pod waits."""
        pods = sorted(self._pods.get(uid, {}).values(), key=lambda pod: pod.created_at)
        for pod in pods:
            if run.started_at is None and pod.started_at is not None:
                # The first start may be lost.
                is_retry = run.job.has_retried or pod.has_restarted
                run.started_at = run.job.created_at if is_retry else pod.started_at
            # A pod that waits is deleted because its Job has failed, and not the reverse.
            if cause := pod.waiting or pod.failure:
                run.cause, run.node, run.has_waited = cause, pod.node, bool(pod.waiting)
            elif pod.is_working and run.has_waited:
                run.cause = None
            run.node, run.log = run.node or pod.node, pod.log or run.log
        run.stranded_at = pods[-1].stranded_at if pods else None
        if not pods:
            return None if run.started_at else "the Job has no pod"
        return None if any(pod.is_working for pod in pods) else pods[-1].waiting

    def _progress(
        self, cron_job: CronJob, run: _Run, waiting: str | None, now: Millis
    ) -> Iterator[Report]:
        if run.job.is_manual:
            return
        key, name = cron_job.key, run.job.run
        if run.stranded_at and now - run.stranded_at >= STRANDED_AFTER * self._obstacle_after:
            if not run.is_stranding_reported:
                run.is_stranding_reported = True
                cause, output = _describe_stranded(run), self._read_log(key, run.log)
                yield Report(
                    key, "failed", name, run.stranded_at, cause, host=run.node, output=output
                )
            return
        if run.started_at is not None and not (waiting or run.is_start_reported):
            run.is_start_reported, run.obstacles = True, ()
            yield Report(key, "started", name, run.started_at, host=run.node)
        if waiting is None or now - run.job.created_at < self._obstacle_after:
            return
        reason = waiting.partition(":")[0]
        if reason not in run.obstacles and len(run.obstacles) < MAX_OBSTACLES:
            # If an init container or an earlier pod has run, the run must start once more.
            run.is_start_reported, run.obstacles = False, (*run.obstacles, reason)
            is_blocked = run.started_at is not None
            yield Report(key, "log", name, now, _WAITS + waiting, blocked=is_blocked)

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
            self._successes[job.key] = max(ended_at, self._successes.get(job.key, 0))
        elif (job.ended_at is not None or run.obstacles) and (cause := run.cause or waiting):
            failure = f"{cause}; {failure}"
        duration = max(0, ended_at - (run.started_at or job.created_at))
        status: Literal["failed", "succeeded"] = "failed" if failure else "succeeded"
        output = self._read_log(job.key, run.log) if failure else None
        details = failure, duration, job.is_manual
        yield Report(job.key, status, job.run, ended_at, *details, host=run.node, output=output)

    def _unseen_outcomes(self) -> Iterator[Report]:
        """Report the Jobs that came and went during a gap. Their events may arrive after it."""
        for uid, outcome in list(self._outcomes.items()):
            is_unseen = outcome.at in self._gap and uid not in self._ended
            if uid in self._runs or (not is_unseen and outcome.at >= self._seen_until):
                continue  # Its Job may still vanish in a gap.
            del self._outcomes[uid]
            if not is_unseen or outcome.key not in self._by_key:
                continue
            # If the Job's end was reported, this must not be later, or it would count as a retry.
            at = outcome.at - SECOND
            if outcome.failure is None:
                self._successes[outcome.key] = max(outcome.at, self._successes.get(outcome.key, 0))
                yield Report(outcome.key, "succeeded", outcome.run, at)
            else:
                yield Report(outcome.key, "failed", outcome.run, at, outcome.failure)

    def _unseen_successes(self) -> Iterator[Report]:
        """Report each CronJob's last success during a gap, if its Job and its event are gone."""
        known = dict(self._successes)
        for uid, run in self._runs.items():
            job = run.job
            if (outcome := self._outcomes.get(uid)) and outcome.failure is None:
                known[job.key] = max(outcome.at, known.get(job.key, 0))
            elif job.failure is None and job.ended_at is not None:
                known[job.key] = max(job.ended_at, known.get(job.key, 0))
        for key, cron_job in self._by_key.items():
            at, scheduled_at = cron_job.succeeded_at, cron_job.scheduled_at or 0
            if at is not None and at >= self._since and at > known.get(key, 0):
                self._successes[key] = at
                is_last = 0 < scheduled_at <= at
                name = scheduled_run(cron_job.key, scheduled_at) if is_last else f"success-{at}"
                yield Report(cron_job.key, "succeeded", name, at)


def _describe_stranded(run: _Run) -> str:
    return f"{run.cause}; another container keeps its pod running"
