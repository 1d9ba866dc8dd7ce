"""What ``watch`` adds to a task of Celery and to a job of APScheduler."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from statistics import median
from uuid import uuid4

from tests.support.processes.process import KEY, wait_until

from bench.context import Bench
from bench.report import Figure, Figures
from tocsin.client import Client, watch
from tocsin.client.backlog import Destination, backlog

Prepare = Callable[[bool], Callable[[], object]]
"""Returns a call that runs one empty task to its end, watched or not."""


def run(bench: Bench) -> list[Figure]:
    """Tasks run one at a time, so each also starts the thread that sends its reports."""
    count = 10 if bench.quick else 30
    figures = Figures("an empty task with watch()")
    with bench.cluster() as cluster, Client(f"127.0.0.1:{cluster.port}", key=KEY) as client:
        for library, set_up in (("Celery", _celery), ("APScheduler", _apscheduler)):
            monitor = f"{library.lower()}.empty"
            with set_up(client) as prepare:
                _time(prepare(True), Destination(monitor=monitor, client=client))
                for _ in range(bench.runs):
                    destination = Destination(monitor=monitor, client=client)
                    plain = [_time(prepare(False), destination) for _ in range(count)]
                    watched = [_time(prepare(True), destination) for _ in range(count)]
                    delay, cpu = (
                        1_000 * (median(with_hook) - median(without))
                        for with_hook, without in zip(
                            zip(*watched, strict=True), zip(*plain, strict=True), strict=True
                        )
                    )
                    figures.add(
                        f"{library}: added time", "ms", delay, baseline_name="limit", baseline=1
                    )
                    figures.add(f"{library}: CPU, with the reporting thread", "ms", cpu)
            assert cluster.first.get(f"/monitors/{monitor}")["health"] == "up"
    return figures.all()


def _empty() -> None:
    pass


def _time(task: Callable[[], object], destination: Destination) -> tuple[float, float]:
    """Seconds that a task takes, and seconds of CPU until its reports are delivered."""
    time.sleep(0.05)  # With or without the hook, a periodic task finds the caches cold.
    cpu, began = time.process_time(), time.perf_counter()
    task()
    took = time.perf_counter() - began
    wait_until(lambda: not backlog.has_reports(destination), "the reports arrive", poll=0.1)
    return took, time.process_time() - cpu


@contextmanager
def _celery(client: Client) -> Iterator[Prepare]:
    from celery import Celery, signals
    from celery.concurrency.solo import TaskPool
    from celery.worker.request import Request

    from tocsin.client.sources.celery_marks import Mark

    app = Celery(broker="memory://")
    task = app.task(_empty, name="empty")
    watch(app, "celery", client=client)
    pool = TaskPool(app=app)

    def prepare(watched: bool) -> Callable[[], object]:
        headers = {"id": str(uuid4())}
        if watched:
            Mark(source="celery", key="empty", run=headers["id"], environment="a").write(headers)
        task.apply_async(task_id=headers["id"], headers=headers)
        request = Request(channel.basic_get("celery", no_ack=True), app=app, task=task)

        def execute() -> None:
            signals.task_received.send(sender=None, request=request)
            request.execute_using_pool(pool)

        return execute

    with app.connection() as connection:
        channel = connection.channel()
        yield prepare


@contextmanager
def _apscheduler(client: Client) -> Iterator[Prepare]:
    from apscheduler.executors.debug import DebugExecutor
    from apscheduler.schedulers.background import BackgroundScheduler

    executors = {watched: DebugExecutor() for watched in (False, True)}
    schedulers = {
        watched: BackgroundScheduler(executors={"default": executor})
        for watched, executor in executors.items()
    }
    watch(schedulers[True], "apscheduler", client=client)
    for scheduler in schedulers.values():
        scheduler.add_job(_empty, "interval", days=1, id="empty")
        scheduler.start()
    wait_until(lambda: client.request("GET", "/sources")["items"], "the inventory arrives")

    def prepare(watched: bool) -> Callable[[], object]:
        job = schedulers[watched].get_job("empty")
        return lambda: executors[watched].submit_job(job, [datetime.now(UTC)])

    yield prepare
    for scheduler in schedulers.values():
        scheduler.shutdown()
