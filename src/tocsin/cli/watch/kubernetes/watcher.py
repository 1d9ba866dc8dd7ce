"""The loop of ``tocsin watch kubernetes``."""

import gc
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn
from urllib.parse import quote

from tocsin.cli.common.times import now_ms
from tocsin.cli.watch.kubernetes import controller, objects, pods
from tocsin.cli.watch.kubernetes.connection import Connection
from tocsin.cli.watch.kubernetes.logs import LogReader
from tocsin.cli.watch.kubernetes.runs import REPLAY_MARGIN, SETTLE, RunTracker
from tocsin.cli.watch.kubernetes.streams import Stream
from tocsin.cli.watch.reporter import Reporter
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.sources.names import monitor_name

TICK = 0.25

GC_THRESHOLD = 10_000
"""Each request leaves cycles, of which the threshold for short commands would keep 100 MB."""


def watch(
    api: Connection, reporter: Reporter, *, namespace: str | None, timezone: str, log_lines: int
) -> NoReturn:
    """Follow a cluster. While its data is outdated, send only the error, which holds deadlines."""
    gc.freeze()
    gc.set_threshold(GC_THRESHOLD)
    cursor = reporter.read_cursor()
    since = now_ms() - SECOND if cursor is None else cursor - REPLAY_MARGIN
    logs = LogReader(api, reporter, log_lines)
    runs = RunTracker(since=since, obstacle_after=reporter.interval, read_log=logs.read)
    manager = controller.ControllerTracker(tolerance=2 * reporter.interval + SECOND)
    lock = threading.Lock()
    streams = _create_streams(
        api, runs, manager, lock, interval=reporter.interval, namespace=namespace, timezone=timezone
    )
    for stream in streams:
        threading.Thread(target=stream.run, name=stream.path, daemon=True).start()
    entries: list[dict[str, Any]] = []
    had_controller = False
    replay_until: Millis | None = None
    reports = []
    while True:
        time.sleep(TICK)
        if outdated := [stream for stream in streams if not stream.is_current]:
            if problem := next(filter(None, (stream.problem for stream in outdated)), None):
                reporter.send_error(problem)
            replay_until = None
            manager.restart_wait()
            continue
        for stream in streams:
            # Managed clusters and limited roles hide the lease, and nothing depends on it.
            if stream.is_forbidden and stream.problem and not stream.path.endswith("/leases"):
                reporter.note_trouble(stream.problem, seconds=reporter.interval / SECOND)
        with lock:
            now, changed = now_ms(), runs.take_entries()
            reporter.add_last_runs(runs.take_last_runs())
            entries = entries if changed is None else changed
            reports += runs.take_reports(now)
            reports += manager.take_reports(now) if entries else ()
            has_controller, is_settling = manager.is_visible, runs.is_settling
            live = runs.list_live()
        if changed is not None or has_controller != had_controller:
            parent = monitor_name(reporter.name, controller.KEY)
            reporter.set_entries(
                controller.with_controller(entries, parent) if has_controller else entries
            )
            had_controller = has_controller
        replay_until = replay_until or now + 3 * SETTLE
        # The results from a gap are sent together, in order, and before the inventory.
        if not (is_settling and now < replay_until):
            reporter.add_reports(reports)
            reports.clear()
            reporter.step(live)


def _create_streams(
    api: Connection,
    runs: RunTracker,
    manager: controller.ControllerTracker,
    lock: threading.Lock,
    *,
    interval: Millis,
    namespace: str | None,
    timezone: str,
) -> list[Stream[Any]]:
    def locked(function: Callable[..., None]) -> Callable[..., None]:
        def call(*arguments: object) -> None:
            with lock:
                function(*arguments)

        return call

    scope = f"/namespaces/{quote(namespace, safe='')}" if namespace else ""
    stream = partial(Stream[Any], api=api, seconds=interval // SECOND)
    return [
        stream(
            path=f"/apis/batch/v1{scope}/cronjobs",
            read=partial(objects.read_cron_job, timezone=timezone),
            on_list=locked(runs.set_cron_jobs),
            on_change=locked(runs.set_cron_job),
        ),
        stream(
            path=f"/apis/batch/v1{scope}/jobs",
            read=objects.read_job,
            on_list=locked(runs.set_jobs),
            on_change=locked(runs.set_job),
        ),
        stream(
            path=f"/api/v1{scope}/pods",
            selectors={"labelSelector": "job-name", "fieldSelector": "status.phase!=Succeeded"},
            read=pods.read_pod,
            on_list=locked(partial(runs.set_pods, refusals=False)),
            on_change=locked(runs.set_pod),
        ),
        stream(
            path=f"/api/v1{scope}/events",
            selectors={"fieldSelector": "reason=FailedCreate,involvedObject.kind=Job"},
            read=pods.read_refusal,
            on_list=locked(partial(runs.set_pods, refusals=True)),
            on_change=locked(runs.set_pod),
            optional=True,
        ),
        stream(
            path=f"/api/v1{scope}/events",
            selectors={"fieldSelector": "reason!=SuccessfulCreate,involvedObject.kind=Job"},
            read=objects.read_outcome,
            on_list=locked(runs.add_outcomes),
            on_change=locked(runs.add_outcome),
            optional=True,
        ),
        stream(
            path="/apis/coordination.k8s.io/v1/namespaces/kube-system/leases",
            selectors={"fieldSelector": "metadata.name=kube-controller-manager"},
            read=objects.read_lease,
            on_list=locked(manager.set_leases),
            on_change=locked(manager.set_lease),
            optional=True,
        ),
    ]
