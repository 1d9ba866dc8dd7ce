"""An APScheduler program whose jobs the environment selects."""

import asyncio
import os
import signal
import sys
import threading

from apscheduler.events import EVENT_JOB_SUBMITTED
from apscheduler.executors.pool import ProcessPoolExecutor, ThreadPoolExecutor
from apscheduler.schedulers.asyncio import AsyncIOScheduler
from apscheduler.schedulers.background import BackgroundScheduler
from apscheduler.schedulers.blocking import BlockingScheduler
from apscheduler.triggers.cron import CronTrigger
from shop_tasks import ENTRIES, EVERY, SKIPPING, WATCH, fails, hang_on_request, healthy, killed

from tocsin.client import watch


class Moonrise(CronTrigger):
    pass


JOBS = {
    "healthy": {"func": healthy, "id": None},
    "added": {"func": healthy},
    "fails": {"func": fails},
    "unawaited": {"func": lambda: asyncio.sleep(0)},
    "killed": {"func": killed, "executor": "processes"},
    "misfires": {"func": healthy, "executor": "late", "misfire_grace_time": 1},
    "unserved": {"func": healthy, "executor": "full"},
    "lost": {"func": healthy, "jobstore": "lossy"},
    "disabled": {"func": healthy, "next_run_time": None},
    **{function.__name__: {"func": function} for function in SKIPPING},
}


def build(scheduler_class):
    scheduler = scheduler_class(timezone="UTC", job_defaults={"misfire_grace_time": None})
    if "killed" in ENTRIES:
        scheduler.add_executor(ProcessPoolExecutor(1), "processes")
    for name, seconds in (("late", 5), ("full", 600)):
        if any(JOBS.get(entry, {}).get("executor") == name for entry in ENTRIES):
            scheduler.add_executor(ThreadPoolExecutor(1), name)
            scheduler.add_job(threading.Event().wait, args=[seconds], executor=name)
    scheduler.add_job(healthy)  # A one-off job gets no monitor.
    scheduler.add_jobstore("memory", "lossy")
    scheduler._jobstores["lossy"].get_due_jobs = lambda now: []
    scheduler._jobstores["lossy"].get_next_run_time = lambda: None
    scheduler.add_listener(lambda event: hang_on_request(), EVENT_JOB_SUBMITTED)
    for name in ENTRIES:
        if name == "nightly":
            scheduler.add_job(healthy, "cron", month=2, day=29, hour=3, id=name)
        elif name == "moonrise":
            scheduler.add_job(healthy, Moonrise(month=2, day=29), id=name)
        elif os.environ.get("TRIGGER") == "cron":
            scheduler.add_job(trigger="cron", second=f"*/{EVERY}", id=name, **JOBS[name])
        else:
            scheduler.add_job(trigger="interval", seconds=EVERY, **{"id": name, **JOBS[name]})
    return scheduler


async def run_with_asyncio():
    scheduler = build(AsyncIOScheduler)
    watch(scheduler, "shop", **WATCH)
    scheduler.start()
    await asyncio.Event().wait()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    match os.environ.get("LOOP"):
        case "asyncio":
            asyncio.run(run_with_asyncio())
        case "background":
            scheduler = build(BackgroundScheduler)
            scheduler.start()
            watch(scheduler, "shop", **WATCH)
            threading.Event().wait()
        case _:
            scheduler = build(BlockingScheduler)
            watch(scheduler, "shop", **WATCH)
            scheduler.start()
