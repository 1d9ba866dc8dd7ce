"""The inventory of Celery beat, with its own scheduler, django-celery-beat or RedBeat."""

import math
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime, timedelta, timezone, tzinfo
from functools import lru_cache, partial
from typing import Any

from celery.schedules import maybe_schedule

from .inventory import Entry
from .runs import short_hash
from .schedules import Schedule, build_entry, every, listed, oncalendar

HOUR = timedelta(hours=1)


def list_entries(scheduler: Any) -> list[Entry]:
    """List the store and ``beat_schedule``: an entry that the store has lost must alert."""
    packages = {base.__module__.partition(".")[0] for base in type(scheduler).__mro__}
    if "django_celery_beat" in packages:
        stored = _list_django(scheduler)
    elif "redbeat" in packages:
        stored = _list_redbeat(scheduler)
    else:
        stored = (
            _build(scheduler.app, entry.name, vars(entry), partial(translate, entry.schedule))
            for entry in scheduler.schedule.values()
        )
    entries = {entry["key"]: entry for entry in stored}
    for name, fields in scheduler.app.conf.beat_schedule.items():
        if (key := entry_key(name, fields.get("task"))) not in entries:
            configured = partial(_translate_configured, fields, scheduler.app)
            entries[key] = _build(scheduler.app, name, fields, configured)
    return list(entries.values())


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
    expires = options.get("expires") or getattr(app.tasks.get(fields.get("task")), "expires", None)
    # Both count from the sending. A date is no limit for each run.
    limits = [each for each in (expires, options.get("countdown")) if isinstance(each, int | float)]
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
    return translate(maybe_schedule(fields["schedule"], app=app))


def _list_django(scheduler: Any) -> Iterator[Entry]:
    # `scheduler.schedule` omits entries that are disabled or not due within hours.
    rows = scheduler.Model.objects.filter(one_off=False)
    # A subclass may have a model of its own, with fewer fields, or text in place of relations.
    relations = {field.name for field in scheduler.Model._meta.fields if field.is_relation}
    for row in rows.select_related(*relations & {"interval", "crontab", "solar"}):
        ends_at = getattr(row, "expires", None)
        fields = {
            "task": row.task,
            "enabled": row.enabled and (ends_at is None or _is_future(ends_at)),
            "options": {"expires": getattr(row, "expire_seconds", None)},
        }
        yield _build(scheduler.app, row.name, fields, partial(_translate_row, row))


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
    with redis.pipeline() as pipeline:
        for key in redis.zrange(scheduler.app.redbeat_conf.schedule_key, 0, -1):
            pipeline.hget(key, "definition")
        definitions = pipeline.execute()
    for definition in filter(None, definitions):
        fields = scheduler.Entry.decode_definition(definition)
        stored = partial(_translate_stored, fields, scheduler.app)
        yield _build(scheduler.app, fields["name"], fields, stored)
