"""Example request bodies for the OpenAPI document."""

from collections.abc import Mapping
from typing import Any

JOB: Mapping[str, Any] = {
    "schedule": {"cron": "0 2 * * *", "timezone": "Europe/Berlin"},
    "target": {
        "url": "https://example.com/hook",
        "headers": {"X-Team": "ops"},
        "body": {"report": "nightly", "fire_time": "{{ fire_time }}"},
    },
    "retry": {"max_attempts": 5},
    "tags": ["reports"],
}
PATCH: Mapping[str, Any] = {"schedule": {"every": "15m"}, "tags": ["reports", "often"]}
BATCH: Mapping[str, Any] = {
    "jobs": [JOB, {"schedule": {"every": "15m"}, "target": {"log": "tick"}}]
}
TRIGGER: Mapping[str, Any] = {"body": {"report": "by hand"}}
PREVIEW: Mapping[str, Any] = {
    "schedule": {"cron": "0 2 * * *", "timezone": "Europe/Berlin"},
    "count": 5,
}
BATCH_PUT: Mapping[str, Any] = {"jobs": [{"name": "nightly-report", **JOB}]}
REHEARSAL: Mapping[str, Any] = {
    "jobs": [{"name": "nightly-report", **JOB}],
    "until": None,
}
PAUSE = {"until": "2036-12-27T08:00:00Z", "note": "The database is being restored."}
