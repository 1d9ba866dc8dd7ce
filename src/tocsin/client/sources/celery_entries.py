"""The inventory of Celery beat, with its own scheduler, django-celery-beat or RedBeat.

A scheduler's ``schedule`` is no plain attribute. django-celery-beat saves and disables entries when
it is read, and RedBeat removes them. This module reads their stores instead, and changes nothing.
"""

import inspect
import math
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime, timedelta, timezone, tzinfo
from functools import lru_cache, partial
from typing import Any

from celery.beat import PersistentScheduler, Scheduler
from celery.schedules import maybe_schedule

from .inventory import Entry
from .runs import short_hash
from .schedules import Schedule, build_entry, every, listed, oncalendar

HOUR = timedelta(hours=1)


class BeatReader:
    """Lists the entries of one scheduler. Only ``list_entries`` may run outside beat's loop."""

    def __init__(self, scheduler: Any) -> None:
        self._scheduler = scheduler
        packages = {base.__module__.partition(".")[0] for base in type(scheduler).__mro__}
        self._list_store: Callable[[Any], Iterator[Entry]] | None = None
        if "django_celery_beat" in packages:
            self._list_store = _list_django
        elif "redbeat" in packages:
            self._list_store = _list_redbeat
        self._loaded: Mapping[str, Any] | None = None
        self._sent: dict[str, Any] = {}

    @property
    def can_list(self) -> bool:
        """Whether all entries are known, which for an unknown scheduler takes a tick at least."""
        return self._list_store is not None or self._loaded is not None

    def observe_schedule(self) -> None:
        """Note the entries that beat has in memory, without running a ``schedule`` of its own."""
        scheduler = self._scheduler
        if self._list_store is None:
            found = inspect.getattr_static(scheduler, "schedule", None)
            if isinstance(found, dict) or found in (
                Scheduler.schedule,
                PersistentScheduler.schedule,
            ):
                self._loaded = scheduler.schedule
            else:  # Celery's `tick` keeps this copy of the schedule up to date.
                self._loaded = getattr(scheduler, "old_schedulers", None)

    def observe_sent(self, entry: Any) -> None:
        """Note an entry that beat sends, in case there is no other way to know of it."""
        if not self.can_list:
            self._sent[entry.name] = entry

    def list_entries(self) -> tuple[list[Entry], str | None]:
        """Return the entries, and why some may be missing.

        They include ``beat_schedule``, because an entry that the store has lost must alert.
        """
        app = self._scheduler.app
        app.set_current()  # This is per thread. A schedule without an application uses its zone.
        if self._list_store is not None:
            stored = self._list_store(self._scheduler)
        else:
            known = self._sent if self._loaded is None else self._loaded
            stored = (
                _build(app, entry.name, vars(entry), partial(translate, entry.schedule))
                for entry in list(known.values())
            )
        entries = {entry["key"]: entry for entry in stored}
        for name, fields in list(app.conf.beat_schedule.items()):
            if (key := entry_key(name, fields.get("task"))) not in entries:
                entries[key] = _build(
                    app, name, fields, partial(_translate_configured, fields, app)
                )
        trouble = (
            f"the scheduler {type(self._scheduler).__name__} cannot be listed, so entries outside "
            "beat_schedule are monitored only once this process has sent them"
        )
        return list(entries.values()), None if self.can_list else trouble


def entry_key(name: str, task: str | None) -> str:
    """Return an entry's key. Celery names an unnamed one by its arguments, which may be secret."""
    has_arguments = name.startswith(f"{task}(") and name != f"{task}()"
    return f"{task} #{short_hash(name)}" if has_arguments else name


def _build(
    app: Any, name: str, fields: Mapping[str, Any], schedule: Callable[[], Schedule | None]
) -> Entry:
    key, options = entry_key(name, fields.get("task")), fields.get("options") or {}
    entry = dict(build_entry(key, schedule, enabled=fields.get("enabled", True)))
    if key != name:
        entry["former_hash"] = short_hash(name)
    task = app._tasks.get(fields.get("task"))  # `app.tasks` would finalize the application.
    expires = options.get("expires") or getattr(task, "expires", None)
    # Both count from the sending. A date is no limit for each run.
    limits = [
        delay for delay in (expires, options.get("countdown")) if isinstance(delay, int | float)
    ]
    if 0 < (wait := max(limits, default=0)) < math.inf:
        entry["max_wait"] = f"{math.ceil(wait)}s"
    return entry


def is_one_off(entry: Any) -> bool:
    """Whether beat's entry runs only once, and so has no monitor."""
    return bool(getattr(getattr(entry, "model", None), "one_off", False))


def translate(schedule: Any) -> Schedule:
    """Translate a schedule, or raise ``ValueError``. A subclass may run at any time."""
    match type(schedule).__module__, type(schedule).__name__:
        case "celery.schedules", "schedule":
            return every(schedule.run_every)
        case ("celery.schedules", "crontab") | ("django_celery_beat.tzcrontab", _):
            return oncalendar(
                {(day - 1) % 7 for day in schedule.day_of_week},
                f"*-{listed(schedule.month_of_year, 12)}-{listed(schedule.day_of_month, 31)}",
                f"{listed(schedule.hour, 24)}:{listed(schedule.minute, 60)}:00",
                schedule.now().tzinfo,
            )
    raise ValueError(f"{type(schedule).__name__} schedules cannot be translated")


def translate_for_redbeat(schedule: Any) -> Schedule:
    """Translate a schedule. RedBeat starts the first run after clocks go back an hour late."""
    translated = translate(schedule)
    if "oncalendar" in translated:
        now = schedule.now()
        zone = now.tzinfo
        change = _find_last_setback(zone, int(now.timestamp()) // 3_600)
        # The late run may still wait in its queue, so this lasts for some hours more.
        if change and schedule.remaining_estimate((change + HOUR).astimezone(zone)) > -3 * HOUR:
            return translated | {"jitter": "1h"}
    return translated


@lru_cache(maxsize=8)
def _find_last_setback(zone: tzinfo, hours_since_epoch: int) -> datetime | None:
    """Return when a zone's clocks last went back, to the hour; ``None`` if not within a year."""

    def offset(moment: datetime) -> timedelta:
        return moment.astimezone(zone).utcoffset() or timedelta()

    moment = datetime.fromtimestamp(hours_since_epoch * 3_600, timezone.utc)
    for step, count in ((24 * HOUR, 366), (HOUR, 24)):
        earlier = (moment - number * step for number in range(count))
        if not (found := next((at for at in earlier if offset(at - step) > offset(at)), None)):
            return None
        moment = found
    return moment


def _translate_configured(fields: Any, app: Any) -> Schedule:
    # `maybe_schedule` would bind the application's own schedule object to `app`.
    given = fields["schedule"]
    is_interval = isinstance(given, int | float | timedelta)
    return translate(maybe_schedule(given, app=app) if is_interval else given)


def _list_django(scheduler: Any) -> Iterator[Entry]:
    # `scheduler.schedule` omits entries that are disabled or not due within hours.
    from django.db import connections  # type: ignore[import-untyped]

    query = scheduler.Model.objects.filter(one_off=False)
    # A subclass may have a model of its own, with fewer fields, or text in place of relations.
    relations = {field.name for field in scheduler.Model._meta.fields if field.is_relation}
    try:
        for row in query.select_related(*relations & {"interval", "crontab", "solar"}):
            ends_at = getattr(row, "expires", None)
            fields = {
                "task": row.task,
                "enabled": row.enabled and (ends_at is None or _is_future(ends_at)),
                "options": {"expires": getattr(row, "expire_seconds", None)},
            }
            yield _build(scheduler.app, row.name, fields, partial(_translate_row, row))
    finally:
        connections.close_all()  # These are the connections of this thread only.


def _translate_row(row: Any) -> Schedule | None:
    return None if row.start_time and _is_future(row.start_time) else translate(row.schedule)


def _is_future(moment: datetime) -> bool:
    return moment.replace(tzinfo=moment.tzinfo or timezone.utc) > datetime.now(timezone.utc)


def _translate_stored(fields: Any, app: Any) -> Schedule:
    return translate_for_redbeat(maybe_schedule(fields["schedule"], app=app))


def _list_redbeat(scheduler: Any) -> Iterator[Entry]:
    # `scheduler.schedule` has only the entries that are about to run.
    from redbeat.schedulers import get_redis

    redis = get_redis(scheduler.app)
    with redis.pipeline(transaction=False) as pipeline:  # A transaction would delay beat.
        for key in redis.zrange(scheduler.app.redbeat_conf.schedule_key, 0, -1):
            pipeline.hget(key, "definition")
        definitions = pipeline.execute()
    for definition in filter(None, definitions):
        fields = scheduler.Entry.decode_definition(definition)
        stored = partial(_translate_stored, fields, scheduler.app)
        yield _build(scheduler.app, fields["name"], fields, stored)
