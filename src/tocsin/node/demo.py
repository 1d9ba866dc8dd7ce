"""The example jobs and calendar that ``--demo`` adds to an empty database."""

from typing import Any

from tocsin.domain.instant import SECOND, Millis, format_instant

ECHO = "/api/v1/demo/echo"
"""The echo endpoint; with ``?fail=N`` the first N attempts get a 503."""


CALENDAR = "demo-office"
_CALENDAR_YEARS = 5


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
                "body": {"hello": "world", "fire_time": "{{ fire_time }}"},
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
                "body": {"report": "minute", "fire_time": "{{ fire_time }}"},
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
            "target": {"url": f"{echo}?delay=2s", "body": {"period": "{{ fire_time }}"}},
        },
        {
            "name": "orders-load",
            "description": "Runs when orders-export has succeeded",
            "after": ["orders-export"],
            "target": {"url": f"{echo}?delay=1s", "body": {"period": "{{ fire_time }}"}},
        },
        {
            "name": "orders-report",
            "description": "Runs when orders-load has succeeded",
            "after": ["orders-load"],
            "target": {"url": echo, "body": {"period": "{{ fire_time }}"}},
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
        },
    ]
    return [job | {"tags": ["demo"]} for job in jobs]
