"""Convert AWS and Go cron dialects to exactly equivalent schedules."""

import re
from collections.abc import Mapping

from tocsin.domain.schedule.dialects import translate_dialects
from tocsin.importers.errors import Untranslatable


def convert_aws_schedule(expression: str, timezone: str) -> dict[str, str]:
    """Convert an AWS ``cron(…)``, ``rate(…)`` or ``at(…)`` expression to a schedule.

    Raises ``Untranslatable`` if it is invalid or has no exact equivalent.
    """
    try:
        found = translate_dialects(expression, timezone=timezone)
    except ValueError:
        raise Untranslatable(
            f"ScheduleExpressionTimezone {timezone!r} is not a time zone"
        ) from None
    for reading in found:
        if "AWS" not in reading.dialect:
            continue
        if reading.schedule is None or reading.reason:
            raise Untranslatable(f"{expression!r} has no exact translation: {reading.reason}")
        return with_timezone(reading.schedule, timezone)
    raise Untranslatable(f"{expression!r} must be cron(…) with six fields, rate(…) or at(…)")


def convert_go_cron(expression: str, timezone: str) -> dict[str, str]:
    """Convert the Go cron syntax of Kubernetes and Dkron to an equivalent schedule.

    A time zone may precede the fields. If day of month and weekday are both restricted, Go fires
    when either matches, but Tocsin requires both if one starts with ``*``. So steps such as ``*/2``
    are rewritten as ranges. Raises ``Untranslatable`` for an invalid ``@every`` duration.
    """
    text = " ".join(expression.split())
    if before := re.match(r"(?:CRON_)?TZ=(\S+) ", text):
        timezone, text = before[1], text[before.end() :]
    if text.startswith("@every "):
        for reading in translate_dialects(text, timezone=timezone):
            if reading.schedule:
                return with_timezone(reading.schedule, timezone)
        raise Untranslatable(f"{expression!r} has no duration such as 1h30m")
    if text == "@minutely":
        text = "* * * * *"
    fields = ["*" if field == "?" else field for field in text.split()]
    if len(fields) == 6 and fields[0] == "0":
        del fields[0]
    if len(fields) > 4:
        days, weekdays = (
            "*" if {"*", "*/1"} & set(field.split(",")) else field for field in fields[-3::2]
        )
        weekdays = re.sub(r"(?<![^,])(\w+)/", r"\1-6/", weekdays)  # Go has no weekday 7
        if "*" not in {days, weekdays}:
            days, weekdays = days.replace("*/", "1-31/"), weekdays.replace("*/", "0-6/")
        fields[-3::2] = days, weekdays
    return {"cron": " ".join(fields), "timezone": timezone}


def with_timezone(schedule: Mapping[str, str], timezone: str) -> dict[str, str]:
    """Add a time zone to a calendar schedule. Intervals and single instants need none."""
    return {
        **schedule,
        **({"timezone": timezone} if schedule.keys() & {"cron", "oncalendar"} else {}),
    }
