"""The example jobs, monitors and calendar of the demonstration."""

from typing import Any

from tocsin.domain.instant import DAY, SECOND, Millis, format_instant
from tocsin.domain.schedule import Schedule

TAG = "demo"

ECHO = "/api/v1/demo/echo"
"""The echo endpoint; with ``?fail=N`` the first N attempts get a 503."""

CHAIN = ("demo-import", "demo-billing", "demo-report")
"""The jobs of the daily chain, in their order."""

CALENDAR = "demo-office"
_CALENDAR_YEARS = 5
_MAX_TIMES = 5
"""Schedules with that many runs in a day are not compared."""

_CATCH_UP = {"policy": "all", "max": 500}
"""With this misfire policy, a tracked job leaves no work undone when the server was stopped."""


def demo_calendar(now: Millis) -> dict[str, Any]:
    """Return the calendar of the example jobs. It lists its dates, so it needs no extra."""
    this_year = int(format_instant(now)[:4])
    years = range(this_year, this_year + _CALENDAR_YEARS)
    return {
        "description": "Closed on weekends, and from Christmas Eve to the end of the year",
        "closed": [f"{year}-12-24..{year}-12-31 Winter break" for year in years],
    }


def demo_jobs(base_url: str, now: Millis) -> list[dict[str, Any]]:
    """Return example jobs that call the echo endpoint of the node at ``base_url``."""
    echo = base_url.rstrip("/") + ECHO
    jobs: list[dict[str, Any]] = [
        {
            "name": "hello-every-5s",
            "description": "Says hello to the built-in echo endpoint",
            "schedule": {"every": "5s"},
            "target": {
                "url": echo,
                "body": {"hello": "world", "execution": "{{ execution_id }}"},
                "timeout": "5s",
            },
        },
        {
            "name": "flaky-every-20s",
            "description": "Fails twice, and succeeds at the third attempt",
            "schedule": {"every": "20s"},
            "target": {
                "url": f"{echo}?fail=2",
                "body": {"attempt": "{{ attempt }}", "execution": "{{ execution_id }}"},
                "timeout": "5s",
            },
            "retry": {"max_attempts": 3, "initial": "1s", "factor": 2},
        },
        {
            "name": "minute-report",
            "description": "Every minute at second 30; never two at once",
            "schedule": {"cron": "30 * * * * *", "timezone": "Europe/Berlin"},
            "target": {
                "url": echo,
                "headers": {"X-Report": "{{ job_name }}"},
                "body": {"report": "minute", "execution": "{{ execution_id }}"},
                "timeout": "10s",
            },
            "overlap": "skip",
        },
        {
            "name": "one-shot",
            "description": "Calls once, and is completed",
            "schedule": {"at": format_instant(now + 15 * SECOND)},
            "target": {"url": echo, "body": {"message": "this happens only once"}},
        },
        {
            "name": "reminder",
            "description": "Writes a log line instead of making a call",
            "schedule": {"every": "1m"},
            "target": {"log": "Stretch your legs"},
        },
        {
            "name": "orders-export",
            "description": "The start of a chain of three jobs",
            "schedule": {"cron": "* * * * *"},
            "target": {"url": f"{echo}?delay=2s", "body": {"step": "{{ job_name }}"}},
        },
        {
            "name": "orders-load",
            "description": "Runs when orders-export has succeeded",
            "after": ["orders-export"],
            "target": {"url": f"{echo}?delay=1s", "body": {"step": "{{ job_name }}"}},
        },
        {
            "name": "orders-report",
            "description": "Runs when orders-load has succeeded",
            "after": ["orders-load"],
            "target": {"url": echo, "body": {"step": "{{ job_name }}"}},
        },
        {
            "name": "payday",
            "description": "Runs on the last business day of each month",
            "schedule": {
                "cron": "0 9 * * *",
                "timezone": "Europe/Berlin",
                "calendar": CALENDAR,
                "business_day": -1,
            },
            "target": {"url": echo, "body": {"date": "{{ fire_date }}"}},
            "misfire": _CATCH_UP,
        },
    ]
    return [job | {"tags": [TAG]} for job in jobs]


def with_extra_time(daily: Schedule, at: Millis) -> dict[str, str]:
    """Return a daily schedule that also runs once at an instant, without its milliseconds.

    It keeps the day's other times. If the day had as many runs as before, Tocsin would take the
    new run for a repeat of an earlier one, and would ask for a check instead of repairing it.
    """
    midnight = at // DAY * DAY
    usual = next(iter(daily.preview(midnight + DAY, 1)), at)
    others = [time for time in daily.preview(midnight - 1, _MAX_TIMES) if time < midnight + DAY]
    once = [time for time in sorted({*others, at}) if time % DAY != usual % DAY]
    lines = [f"*-*-* {format_instant(usual)[11:19]}"]
    lines += [format_instant(time)[:19].replace("T", " ") for time in once]
    return {"oncalendar": "\n".join(lines), "timezone": "UTC"}


def demo_chain(base_url: str, now: Millis) -> list[dict[str, Any]]:
    """Return a daily chain whose every run matters. It first runs in a few seconds."""
    first, second, third = CHAIN
    clock = format_instant(now + 5 * SECOND)[11:19].split(":")
    common = {
        "tags": [TAG],
        "target": {"url": base_url.rstrip("/") + ECHO, "body": {"day": "{{ fire_date }}"}},
        "track": "every",
        "misfire": _CATCH_UP,
        # If the requested 503 were retried, its incident would advise longer retries.
        "retry": {"max_attempts": 2, "initial": "1s", "on": ["connection"]},
    }
    jobs: list[dict[str, Any]] = [
        {
            "name": first,
            "description": "Imports the day's orders",
            "schedule": {
                "cron": " ".join(str(int(part)) for part in reversed(clock)) + " * * *",
                "timezone": "UTC",
            },
        },
        {"name": second, "description": "Bills the imported orders", "after": [first]},
        {"name": third, "description": "Reports what was billed", "after": [second]},
    ]
    return [common | job for job in jobs]


def demo_monitors() -> list[dict[str, Any]]:
    """Return example monitors. The node makes up their reports."""
    common = {"tags": [TAG], "grace": "10m"}
    origin = f"Its reports are made up for as long as it has the tag {TAG}"
    monitors: list[dict[str, Any]] = [
        {
            "name": "demo-backup",
            "description": f"Fails if the backup is smaller than 1 MB. {origin}",
            "schedule": {"every": "10m"},
            "expect": ["bytes>=1000000"],
        },
        {
            "name": "demo-worker",
            "description": f"Expects a ping every minute. {origin}",
            "schedule": {"every": "1m"},
        },
    ]
    return [common | monitor for monitor in monitors]
