"""A Celery project whose entries the environment selects."""

import os
import sys
import time
from pathlib import Path

import shop_tasks
from celery import Celery, chord, signals
from celery.exceptions import Ignore, Reject
from celery.schedules import crontab, schedule
from celery_once import QueueOnce
from shop_tasks import ENTRIES, EVERY, WATCH, record

if os.environ.get("TRACER"):  # An environment that has only the client.
    import tracers  # noqa: F401
    from tocsin_client import watch
else:
    from tocsin.client import watch

KIND = os.environ.get("KIND")

app = Celery("shop", broker=os.environ["BROKER"], backend=os.environ["BROKER"])
app.conf.update(result_expires=None, redbeat_redis_url=os.environ["BROKER"], redbeat_lock_key=None)
watch(app, "shop", **WATCH)

for function in (shop_tasks.healthy, shop_tasks.fails, shop_tasks.killed, shop_tasks.hangs):
    app.task(function, name=function.__name__)
app.task(shop_tasks.hangs, name="overlong", time_limit=1)
for function in shop_tasks.SKIPPING:
    app.task(function, name=function.__name__)
app.task(shop_tasks.outlasts_interval, name="once", base=QueueOnce)
app.task(
    shop_tasks.outlasts_interval, name="once_graceful", base=QueueOnce, once={"graceful": True}
)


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


@app.task(name="retries_quietly", bind=True, max_retries=1)
def retries_quietly(self):
    self.retry(exc=OSError("still busy"), countdown=0.5, throw=False)


@app.task(name="outlasts_retry", bind=True)
def outlasts_retry(self):
    if not self.request.retries:
        self.retry(countdown=0, throw=False)
        time.sleep(1)
        record("outlasts_retry")


@app.task(name="unawaited", ignore_result=True)
async def unawaited():
    pass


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


def step(name, **options):
    return app.signature(name, immutable=True, **options)


def workflow(shape, last):
    if shape == "chord":
        return chord([step("healthy"), step("retries")], step(last))
    return step("healthy") | step(last) if shape == "chain" else step(last)


@app.task(name="replaces", bind=True)
def replaces(self, *shape):
    raise self.replace(workflow(*shape))


@app.task(name="starts")
def starts(*shape):
    workflow(*shape).delay()


@app.task(name="gives_up", bind=True)
def gives_up(self):
    self.update_state(state="FAILURE", meta={"exc_type": "OSError", "exc_message": "no rows"})
    raise Ignore


@app.task(name="exits")
def exits():
    sys.exit(3)


@app.task(name="waits", bind=True)
def waits(self):
    if not self.request.retries:
        raise self.retry(countdown=20)


@app.task(name="redelivered", acks_late=True)
def redelivered():
    if not Path("hangs.runs").exists():
        shop_tasks.hangs()


app.task(shop_tasks.healthy, name="limited", rate_limit="1/h")


@signals.worker_ready.connect
def announce(**_):
    record(f"ready-{os.getpid()}")


@signals.before_task_publish.connect
def hang(**_):
    shop_tasks.hang_on_request()


class Moonrise(schedule):
    pass


SPECIAL = {
    **{
        f"{task}_{shape}_{last}": {"task": task, "args": (shape, last)}
        for task in ("replaces", "starts")
        for shape in ("task", "chain", "chord")
        for last in ("healthy", "fails")
    },
    "link_healthy": {"task": "healthy", "options": {"link": [step("healthy"), step("retries")]}},
    "link_fails": {"task": "healthy", "options": {"link": step("fails")}},
    "link_unserved": {"task": "healthy", "options": {"link": step("healthy", queue="reports")}},
    "limited": {"options": {"expires": 3}},
    "mail": {"task": "healthy", "options": {"expires": 540, "expire_seconds": 540}},
    "delayed": {"task": "healthy", "options": {"countdown": 120}},
    "unserved": {"task": "healthy", "options": {"queue": "reports"}},
    "expired": {"task": "healthy", "options": {"expires": -1}},
    "added": {"task": "healthy"},
    "nightly": {"task": "healthy", "schedule": crontab(0, 3, day_of_month=29, month_of_year=2)},
    "moonrise": {"task": "healthy", "schedule": Moonrise(3_600)},
}
app.conf.beat_schedule = {
    name: {"task": name, "schedule": EVERY, **SPECIAL.get(name, {})}
    for name in ENTRIES
    if name not in {"disabled", "stored", "unnamed"}
}
if "unnamed" in ENTRIES:
    app.add_periodic_task(EVERY, starts.s("hunter2" * 100, "healthy"))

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
