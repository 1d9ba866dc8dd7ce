"""A Celery project whose entries the environment selects."""

import os
from pathlib import Path

import shop_tasks
from celery import Celery, signals
from celery.exceptions import Ignore, Reject
from celery.schedules import crontab, schedule
from shop_tasks import ENTRIES, EVERY, WATCH, record

from tocsin.client import watch

KIND = os.environ.get("KIND")

app = Celery("shop", broker=os.environ["BROKER"])
app.conf.update(result_expires=None, redbeat_redis_url=os.environ["BROKER"], redbeat_lock_key=None)
watch(app, "shop", **WATCH)

for function in (shop_tasks.healthy, shop_tasks.fails, shop_tasks.killed, shop_tasks.hangs):
    app.task(function, name=function.__name__)
app.task(shop_tasks.hangs, name="overlong", time_limit=1)


@app.task(name="retries", bind=True, autoretry_for=(OSError,), default_retry_delay=0.1)
def retries(self):
    if self.request.retries == 0:
        raise self.retry()
    if self.request.retries == 1:
        raise OSError("busy")
    record("retries")


@app.task(name="exhausted", autoretry_for=(OSError,), default_retry_delay=0.1, max_retries=1)
def exhausted():
    raise OSError("still busy")


@app.task(name="ignored")
def ignored():
    raise Ignore


@app.task(name="rejected")
def rejected():
    raise Reject("malformed", requeue=False)


@app.task(name="requeued", acks_late=True, reject_on_worker_lost=True)
def requeued():
    record("requeued")
    if Path("requeued.runs").stat().st_size == 1:
        shop_tasks.killed()


@app.task(name="terminated", bind=True)
def terminated(self):
    app.control.revoke(self.request.id, terminate=True)
    shop_tasks.hangs()


@signals.worker_ready.connect
def announce(**_):
    record(f"ready-{os.getpid()}")


@signals.before_task_publish.connect
def hang(**_):
    shop_tasks.hang_on_request()


class Moonrise(schedule):
    pass


SPECIAL = {
    "unserved": {"task": "healthy", "options": {"queue": "reports"}},
    "expired": {"task": "healthy", "options": {"expires": -1}},
    "added": {"task": "healthy"},
    "nightly": {"task": "healthy", "schedule": crontab(0, 3, day_of_month=29, month_of_year=2)},
    "moonrise": {"task": "healthy", "schedule": Moonrise(3_600)},
}
app.conf.beat_schedule = {
    name: {"task": name, "schedule": EVERY, **SPECIAL.get(name, {})}
    for name in ENTRIES
    if name not in {"disabled", "stored"}
}

if KIND == "django":
    import django
    from django.conf import settings
    from django.core.management import call_command

    settings.configure(
        INSTALLED_APPS=["django_celery_beat"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
        MIGRATION_MODULES={"django_celery_beat": None},
        TIME_ZONE="UTC",
    )
    django.setup()
    call_command("migrate", run_syncdb=True, verbosity=0)

# Entries that exist only in the scheduler's store.
for name in {"disabled", "stored"}.intersection(ENTRIES):
    if KIND == "django":
        from django_celery_beat.models import IntervalSchedule, PeriodicTask

        interval, _ = IntervalSchedule.objects.get_or_create(every=EVERY, period="seconds")
        fields = {"task": "healthy", "interval": interval, "enabled": name == "stored"}
        PeriodicTask.objects.update_or_create(name=name, defaults=fields)
        PeriodicTask.objects.update_or_create(name="once", defaults={**fields, "one_off": True})
    elif KIND == "redbeat":
        from redbeat import RedBeatSchedulerEntry

        entry = RedBeatSchedulerEntry(name, "healthy", EVERY, enabled=name == "stored", app=app)
        entry.save()


@signals.beat_init.connect
def lose_an_entry(sender, **_):
    """Remove `lost` from the store, as an eviction or a mistake would."""
    if "lost" not in ENTRIES:
        return
    if KIND == "redbeat":
        sender.scheduler.Entry("lost", app=app).delete()
    elif KIND == "django":
        sender.scheduler.Model.objects.filter(name="lost").delete()
    else:
        del sender.scheduler.schedule["lost"]
