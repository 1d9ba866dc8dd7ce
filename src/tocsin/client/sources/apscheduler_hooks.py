"""APScheduler 3 as a source."""

import time
from datetime import datetime, timezone
from inspect import iscoroutine
from traceback import format_tb
from typing import Any
from weakref import WeakSet

from apscheduler.events import EVENT_JOB_ERROR, EVENT_JOB_EXECUTED, EVENT_JOB_MISSED
from apscheduler.executors.base import MaxInstancesReachedError
from apscheduler.schedulers.base import STATE_RUNNING

from .apscheduler_entries import assign_keys, build_job_entry, is_one_off
from .inventory import Entry
from .runs import NEVER_AWAITED, Run, errors_logged
from .source import Source


class APSchedulerHooks:
    """The hooks in one scheduler and its executors.

    Events alone would not do. A start's event can follow the result, a killed process has none, and
    a listener that looks up its job deadlocks with ``shutdown``. A job that sent the inventory
    would appear among the application's jobs, and be removed with them.
    """

    def __init__(self, scheduler: Any, source: Source) -> None:
        self._scheduler, self._source = scheduler, source
        self._environment = source.identify_environment()
        self._keys: dict[str, str] = {}
        self._runs: dict[tuple[str, datetime], Run] = {}
        self._executors: WeakSet[Any] = WeakSet()

    def install(self) -> None:
        """Hook into the scheduler's loop, which may be running."""
        scheduler = self._scheduler
        process_jobs = scheduler._process_jobs
        send_inventory = self._source.start("apscheduler", self._environment, self._list_entries)

        def process_and_send() -> Any:
            with errors_logged():
                for executor in list(scheduler._executors.values()):
                    if executor not in self._executors:
                        self._executors.add(executor)
                        self._follow(executor)
            wait = process_jobs()
            # A paused scheduler may only edit a shared store, and must not lead the source.
            if scheduler.state != STATE_RUNNING:
                return wait
            return send_inventory() if wait is None else min(wait, send_inventory())

        scheduler._process_jobs = process_and_send
        scheduler.add_listener(
            self._on_end, EVENT_JOB_EXECUTED | EVENT_JOB_ERROR | EVENT_JOB_MISSED
        )
        if scheduler.running:
            scheduler.wakeup()

    def _list_jobs(self) -> list[Any]:
        jobs = [job for job in self._scheduler.get_jobs() if not is_one_off(job)]
        self._keys = assign_keys(jobs)
        return jobs

    def _list_entries(self) -> list[Entry]:
        return [build_job_entry(job, self._keys[job.id]) for job in self._list_jobs()]

    def _follow(self, executor: Any) -> None:
        submit_job, run_job_error = executor.submit_job, executor._run_job_error

        def submit_and_report(job: Any, run_times: list[datetime]) -> Any:
            runs: dict[tuple[str, datetime], Run] = {}
            with errors_logged():
                runs = self._create_runs(job, run_times)
            self._runs.update(runs)
            submitted_at = time.time()  # The job can end before `submit_job` returns.
            try:
                result = submit_job(job, run_times)
            except Exception as error:
                with errors_logged():
                    for run_key, run in runs.items():
                        del self._runs[run_key]
                        if isinstance(error, MaxInstancesReachedError):
                            run.explain_wait("The next run was skipped because of max_instances")
                        elif self._scheduler.running:
                            run.fail(error)
                raise
            with errors_logged():
                for run in runs.values():
                    run.start(submitted_at)
            return result

        def report_error(job_id: str, exc: BaseException, traceback: Any = None) -> Any:
            with errors_logged():
                for run_key in [run_key for run_key in list(self._runs) if run_key[0] == job_id]:
                    if run := self._runs.pop(run_key, None):
                        run.fail(exc, "".join(format_tb(traceback)))
            return run_job_error(job_id, exc, traceback)

        executor.submit_job, executor._run_job_error = submit_and_report, report_error

    def _create_runs(self, job: Any, run_times: list[datetime]) -> dict[tuple[str, datetime], Run]:
        if is_one_off(job):
            return {}
        if job.id not in self._keys:
            self._list_jobs()
        moments = [run_time.astimezone(timezone.utc) for run_time in run_times]
        if not self._source.includes(key := self._keys[job.id]):
            return {}
        return {
            (job.id, moment): self._source.run(key, moment.isoformat(), self._environment)
            for moment in moments
        }

    def _on_end(self, event: Any) -> None:
        run = self._runs.pop(
            (event.job_id, event.scheduled_run_time.astimezone(timezone.utc)), None
        )
        if run is None:
            return
        if iscoroutine(event.retval):
            run.fail(NEVER_AWAITED)
        elif event.code == EVENT_JOB_EXECUTED:
            run.succeed()
        elif event.code == EVENT_JOB_MISSED:
            run.fail("The run was skipped, because it did not start within misfire_grace_time")
        else:
            run.fail(event.exception, event.traceback or "")
