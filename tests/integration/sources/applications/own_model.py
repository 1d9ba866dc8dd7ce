"""Prints the inventory of a django-celery-beat subclass whose model has text for its schedules."""

import json

import django
from celery import Celery
from celery.schedules import crontab
from django.conf import settings
from django.db import connection, models

from tocsin.client.sources.celery_entries import BeatReader

settings.configure(
    INSTALLED_APPS=["django_celery_beat"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
)
django.setup()

from django_celery_beat.schedulers import DatabaseScheduler  # noqa: E402


class ScheduledJob(models.Model):
    name, task, interval, crontab = (models.TextField() for _ in range(4))
    enabled, one_off = models.BooleanField(default=True), models.BooleanField(default=False)
    start_time = models.DateTimeField(null=True)

    class Meta:
        app_label = "shop"

    @property
    def schedule(self):
        return crontab(*self.crontab.split())


class Scheduler(DatabaseScheduler):
    Model = ScheduledJob


with connection.schema_editor() as editor:
    editor.create_model(ScheduledJob)
ScheduledJob.objects.create(name="backup", crontab="0 2")
entries, _ = BeatReader(Scheduler(Celery(broker="memory://"), lazy=True)).list_entries()
print(json.dumps(entries))
