"""Jobs that workloads create, but that do not fire."""

import time

CONCURRENCY = 32
BATCH = 1_000


def definitions(count: int, prefix: str, *, kind: str = "at") -> list[dict[str, object]]:
    """Jobs as people write them, whose fires are far away."""
    far = time.gmtime(time.time() + 400 * 86_400)
    return [
        {
            "name": f"{prefix}-{number}",
            "schedule": {"at": f"{far.tm_year}-06-15T{number % 24:02}:{number // 24 % 60:02}:00Z"}
            if kind == "at"
            # In a month that is neither this one nor the next: nothing fires while we measure.
            else {
                "cron": f"{number % 60} {number // 60 % 24} 1 {(far.tm_mon + 4) % 12 + 1} *",
                "timezone": "Europe/Berlin",
            },
            "target": {"url": "http://127.0.0.1:9/hook", "body": {"customer": number}},
            "tags": ["bench"],
        }
        for number in range(count)
    ]
