"""An APScheduler script with a persistent store. It first runs with `fill`, and then without."""

import json
import os
import sys
import threading
from datetime import UTC, datetime
from uuid import UUID

from apscheduler.schedulers.background import BackgroundScheduler
from apscheduler.triggers.combining import OrTrigger
from apscheduler.triggers.cron import CronTrigger
from receiver import Receiver


def open_store(kind, port):
    if kind == "django":
        import django
        from django.conf import settings
        from django.core.management import call_command

        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "jobs.db"}
        settings.configure(INSTALLED_APPS=["django_apscheduler"], DATABASES={"default": database})
        django.setup()
        call_command("migrate", verbosity=0)
        return {"class": "django_apscheduler.jobstores:DjangoJobStore"}
    if kind == "sqlalchemy":
        return {"type": kind, "url": "sqlite:///jobs.db"}
    return {"type": kind, "host": "127.0.0.1", "port": int(port)}


def fill():
    from shop_reports import Customers, Moonrise, Reminder, send

    from tocsin.client.sources.apscheduler_entries import assign_keys, build_job_entry, is_one_off

    scheduler.start(paused=True)
    scheduler.remove_all_jobs()
    add, leap_day = scheduler.add_job, {"month": 2, "day": 29}
    for number in range(3):
        add(remind, "date", run_date="2100-01-01", id=f"reminder-{number}")
    add(send, Reminder("2100-01-01"), id="own-reminder")
    add(send, "cron", [Customers([1]), Customers().notify], id="arguments", **leap_day)
    add(Customers().notify, "interval", days=1, jitter=5, id="method")
    add(send, "interval", days=1, next_run_time=None, id="paused")
    add(send, Moonrise(**leap_day), id="moonrise")
    add(send, OrTrigger([Moonrise(**leap_day)]), id="either")
    # These ids look generated, so the keys follow from the triggers and the arguments.
    add(send, OrTrigger([CronTrigger(**leap_day)]), id="0" * 32)
    add(send, "cron", [UUID(int=2)], id="1" * 32, jitter=2, **leap_day)
    add(send, "cron", [UUID(int=1)], id="2" * 32, jitter=1, **leap_day)
    restored = [job for job in scheduler.get_jobs() if not is_one_off(job)]
    keys = assign_keys(restored)
    return sorted((build_job_entry(job, keys[job.id]) for job in restored), key=lambda e: e["key"])


def work():
    runs.append("work")
    has_run.set()


runs, has_run, is_filling = [], threading.Event(), "fill" in sys.argv
store = open_store(os.environ["STORE"], os.environ.get("PORT"))
scheduler = BackgroundScheduler(jobstores={"default": store}, timezone="Europe/Berlin")
if not is_filling:
    receiver = Receiver(enabled=bool(os.environ.get("WATCHED")))
    receiver.watch(scheduler)
    scheduler.start()
    receiver.wait_for_inventories(1)
    now = datetime.now(UTC)
    scheduler.add_job(work, "interval", days=1, next_run_time=now, misfire_grace_time=None)
    has_run.wait()


def remind():
    """Is defined below `start()`, so its jobs cannot be restored at first."""


if is_filling:
    print(json.dumps(fill()))
else:
    receiver.wait_for(lambda: ("shop.work", "succeeded") in receiver.reports)
    effects = {"imported": "shop_reports" in sys.modules, "runs": runs}
    effects["stored"] = sorted(job.name for job in scheduler.get_jobs())
    print(json.dumps({"effects": effects, "inventories": receiver.inventories}))
scheduler.shutdown()
