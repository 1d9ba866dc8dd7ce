"""Runs one tick of beat, and prints what its thread has done by the second inventory."""

import json
import os
import sys
import threading
from collections import Counter

from celery import Celery, beat, signals
from celery.schedules import crontab
from receiver import Receiver

KIND, calls, sent = os.environ["KIND"], Counter(), []
app = Celery("shop", broker="memory://", set_as_current=False)
app.conf.update(result_expires=None, beat_max_loop_interval=600, timezone="Europe/Berlin")
app.conf.update(redbeat_redis_url=os.environ.get("REDIS"), redbeat_lock_key=None)
app.conf.beat_schedule = {"nightly": {"task": "nightly", "schedule": crontab(0, 3, "*", 29, 2)}}
receiver = Receiver(enabled=bool(os.environ.get("WATCHED")))
receiver.watch(app)


def count(name):
    if threading.current_thread().name == "beat":
        calls[name] += 1


class OwnStore(beat.Scheduler):
    """Reading its schedule has an effect, as in most schedulers that have a database."""

    @property
    def schedule(self):
        count("schedule")
        return self.data

    def setup_schedule(self):
        super().setup_schedule()
        self.add(name="stored", task="stored", schedule=3_600)


class OwnLoop(OwnStore):
    def tick(self):
        self.apply_async(self.schedule["stored"])
        return 600


class NumberedEntry(beat.Scheduler):
    def tick(self):
        self.apply_async(self.add(name=7, task="numbered", schedule=3_600))
        return 600


if KIND == "django":
    import django
    from django.conf import settings
    from django.core.management import call_command
    from django.db import connection

    settings.configure(
        INSTALLED_APPS=["django_celery_beat"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
        MIGRATION_MODULES={"django_celery_beat": None},
    )
    django.setup()
    call_command("migrate", run_syncdb=True, verbosity=0)


def run():
    app.set_current()
    if KIND == "django":
        connection.execute_wrappers.append(lambda call, *query: count("query") or call(*query))
    scheduler, tick = service.scheduler, service.scheduler.tick

    def count_tick():
        count("tick")
        try:
            return tick()
        finally:
            has_ticked.set()

    scheduler.tick = count_tick
    if KIND == "redbeat":
        pipeline = app.redbeat_redis.pipeline
        app.redbeat_redis.pipeline = lambda **options: count("pipeline") or pipeline(**options)
    service.start()


signals.before_task_publish.connect(lambda sender, **_: sent.append(sender), weak=False)
has_ticked = threading.Event()
service = beat.Service(app, schedule_filename="beat", scheduler_cls=os.environ["SCHEDULER"])
threading.Thread(target=run, name="beat", daemon=True).start()
assert has_ticked.wait(60)
receiver.wait_for_inventories(2)
effects = {"calls": calls, "sent": sent, "finalized": app.finalized}
print(json.dumps({"effects": effects, "inventories": receiver.inventories}))
sys.stdout.flush()
os._exit(0)
