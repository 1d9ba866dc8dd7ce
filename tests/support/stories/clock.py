"""Simulated time, in seconds."""

import asyncio
from datetime import UTC, datetime

EPOCH = int(datetime(2027, 1, 12, tzinfo=UTC).timestamp())
"""The Unix time at which a scenario starts."""

MINUTE, HOUR, DAY = 60, 3_600, 86_400


def now():
    return asyncio.get_running_loop().time() - 1_000


def to_rfc3339(at):
    return datetime.fromtimestamp(EPOCH + at, UTC).isoformat(timespec="milliseconds")


def from_rfc3339(text):
    return datetime.fromisoformat(text).timestamp() - EPOCH
