"""The example jobs that ``--demo`` adds to an empty database."""

from typing import Any

from tocsin.domain.instant import SECOND, Millis, format_instant

ECHO = "/api/v1/demo/echo"
"""The echo endpoint; with ``?fail=N`` the first N attempts get a 503."""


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
    ]
    return [job | {"tags": ["demo"]} for job in jobs]
