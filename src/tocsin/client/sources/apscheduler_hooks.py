"""APScheduler 3 as a source."""

import atexit
import math
import os
import threading
import time
from collections import deque
from datetime import datetime, timezone
from inspect import iscoroutine
from traceback import format_tb
from typing import Any
from weakref import WeakSet

from apscheduler.events import (
    EVENT_JOB_ERROR,
    EVENT_JOB_EXECUTED,
    EVENT_JOB_MISSED,
    EVENT_JOBSTORE_ADDED,
    EVENT_SCHEDULER_RESUMED,
    EVENT_SCHEDULER_SHUTDOWN,
    EVENT_SCHEDULER_STARTED,
)
from apscheduler.executors.base import MaxInstancesReachedError
from apscheduler.schedulers.base import STATE_RUNNING

from ..skipped import Skipped
from .apscheduler_entries import assign_keys, build_job_entry, has_generated_id, is_one_off
from .apscheduler_stores import StoreReader
from .inventory import Inventory, start_thread
from .runs import NEVER_AWAITED, BufferedRun, Run, errors_logged
from .source import Source


class APSchedulerHooks:
    """The hooks in one scheduler and its executors, and the thread that lists its jobs.

    Events alone would not do. A start's event can follow the result, a killed process has none, and
    a listener that looks up its job deadlocks with ``shutdown``. A job that sent the inventory
    would appear among the application's jobs, and be removed with them.

    The scheduler's loop is observed, but never woken. When it wakes, it runs the jobs that other
    processes have stored in the meantime, and some stores restore or delete all of their jobs.
    """

    def __init__(self, scheduler: Any, source: Source) -> None:
        self._scheduler, self._source = scheduler, source
        self._environment = source.identify_environment()
        self._sender = source.create_sender("apscheduler", self._environment)
        self._jobs: dict[str, Any] = {}
        self._keys: dict[str, str] = {}
        self._runs: dict[tuple[str, datetime], Run] = {}
        self._buffered_runs: deque[tuple[Any, datetime, BufferedRun]] = deque()
        self._executors: WeakSet[Any] = WeakSet()
        self._readers: dict[int, StoreReader] = {}
        """By the ``id`` of the store, which its reader keeps alive."""
        self._loop_due_at = math.inf
        """When the loop began its current pass, or must begin its next, on the monotonic clock."""
        self._must_list = threading.Event()
        self._thread: threading.Thread | None = None
        self._thread_lock = threading.Lock()

    def install(self) -> None:
        """Hook into the scheduler's loop, which may be running."""
        scheduler = self._scheduler
        process_jobs = scheduler._process_jobs

        def process_observed() -> Any:
            self._loop_due_at = time.monotonic()
            with errors_logged():
                self._follow_executors()
            wait = process_jobs()
            self._loop_due_at = math.inf if wait is None else time.monotonic() + wait
            return wait

        scheduler._process_jobs = process_observed
        changes = EVENT_SCHEDULER_STARTED | EVENT_SCHEDULER_RESUMED | EVENT_SCHEDULER_SHUTDOWN
        scheduler.add_listener(self._on_change, changes | EVENT_JOBSTORE_ADDED)
        scheduler.add_listener(
            self._on_end, EVENT_JOB_EXECUTED | EVENT_JOB_ERROR | EVENT_JOB_MISSED
        )
        with errors_logged():
            self._follow_executors()
            self._on_change()

    def _on_change(self, _event: Any = None) -> None:
        for alias, store in self._scheduler._jobstores.copy().items():
            self._find_reader(alias, store)
        self._must_list.set()
        with self._thread_lock:
            if self._scheduler.running and not (self._thread and self._thread.is_alive()):
                self._thread = start_thread(self._send_inventories)

    def _find_reader(self, alias: str, store: Any) -> StoreReader:
        if id(store) not in self._readers:
            self._readers[id(store)] = StoreReader(store, alias)
        return self._readers[id(store)]

    def _send_inventories(self) -> None:
        """Run until the scheduler shuts down. A restart in that moment must get a new thread."""
        atexit.register(self._release_runs)
        while True:
            self._must_list.clear()
            due_at = time.monotonic() + self._source.interval
            self._sender.list_and_send(self._list_entries)
            with self._thread_lock:
                if not self._scheduler.running:
                    self._release_runs()
                    atexit.unregister(self._release_runs)
                    self._thread = None
                    return
            self._must_list.wait(due_at - time.monotonic())

    def _is_scheduling(self) -> bool:
        """Whether the loop works. A paused one may only edit a shared store, and must not lead."""
        is_hung = time.monotonic() > self._loop_due_at + self._source.interval
        return self._scheduler.state == STATE_RUNNING and not is_hung

    def _list_entries(self) -> Inventory | None:
        buffered_before = len(self._buffered_runs)
        try:
            if not self._is_scheduling():
                return None
            stores = self._scheduler._jobstores.copy()
            listings = [self._find_reader(*store).list_jobs() for store in stores.items()]
            if not self._is_scheduling():  # A shutdown empties the stores in memory.
                return None
            jobs = [job for stored, _ in listings for job in stored]
            self._jobs, self._keys = {job.id: job for job in jobs}, assign_keys(jobs)
        finally:
            self._release_runs(buffered_before)
        entries = [build_job_entry(job, self._keys[job.id]) for job in jobs]
        troubles = "; ".join(trouble for _, trouble in listings if trouble)
        return self._source.build_inventory(entries, troubles or None)

    def _release_runs(self, count: int | None = None) -> None:
        """Give the oldest buffered runs their keys, also if the last listing lacks their jobs."""
        with errors_logged():
            count = len(self._buffered_runs) if count is None else count
            buffered = [self._buffered_runs.popleft() for _ in range(count)]
            missing = {job.id: job for job, _, _ in buffered if job.id not in self._jobs}
            keys = assign_keys([*self._jobs.values(), *missing.values()]) if missing else self._keys
            for job, moment, run in buffered:
                run.release(self._create_run(keys[job.id], moment))

    def _follow_executors(self) -> None:
        for executor in list(self._scheduler._executors.values()):
            if executor not in self._executors:
                self._executors.add(executor)
                self._follow(executor)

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
                            self._report_skip(job, run)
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

    def _report_skip(self, job: Any, run: Run) -> None:
        """Report a skip because of ``max_instances``, also for the alert about the earlier run."""
        run.skip(Skipped.LOCKED, "The job has reached its max_instances")
        earlier = (other for (job_id, _), other in self._runs.copy().items() if job_id == job.id)
        if holder := next(earlier, None):
            holder.explain_wait("The next run was skipped because of max_instances")

    def _create_runs(self, job: Any, run_times: list[datetime]) -> dict[tuple[str, datetime], Run]:
        if is_one_off(job):
            return {}
        key = self._keys.get(job.id) if has_generated_id(job) else job.id
        runs: dict[tuple[str, datetime], Run] = {}
        for moment in (run_time.astimezone(timezone.utc) for run_time in run_times):
            if key is None:
                # The key depends on the other jobs, and the loop must not wait for their listing.
                runs[job.id, moment] = buffered = BufferedRun()
                self._buffered_runs.append((job, moment, buffered))
                self._must_list.set()
            elif run := self._create_run(key, moment):
                runs[job.id, moment] = run
        return runs

    def _create_run(self, key: str, moment: datetime) -> Run | None:
        if not self._source.includes(key):
            return None
        # Each process of an application may run the job for this time. With a shared id, the end
        # of one of these runs would end the others too.
        run_id = f"{moment.isoformat()}-{os.urandom(4).hex()}"
        return self._source.run(key, run_id, self._environment)

    def _on_end(self, event: Any) -> None:
        run = self._runs.pop(
            (event.job_id, event.scheduled_run_time.astimezone(timezone.utc)), None
        )
        if run is None:
            return
        if iscoroutine(event.retval):
            run.fail(NEVER_AWAITED)
        elif isinstance(event.retval, Skipped):
            run.skip(event.retval)
        elif event.code == EVENT_JOB_EXECUTED:
            run.succeed()
        elif event.code == EVENT_JOB_MISSED:
            run.fail("The run was skipped, because it did not start within misfire_grace_time")
        else:
            run.fail(event.exception, event.traceback or "")
