"""Descriptions of problems with the delivery of alerts."""

from collections.abc import Mapping
from typing import Any


def describe_delivery_problems(alerting: Mapping[str, Any]) -> list[str]:
    """Return a message for each alert delivery problem in a ``GET /alerting`` response."""
    problems = []
    if count := alerting["undeliverable_count"]:
        numbers = alerting["undeliverable_incidents"]
        noun = "incident" if count == 1 else "incidents"
        more = f" and {count - len(numbers):,} more" if count > len(numbers) else ""
        problems.append(f"no working channel for {noun} {', '.join(map(str, numbers))}{more}")
    if not alerting["enabled_channels"]:
        problems.append("no channel is enabled, so nobody is notified of failures")
    problems += [
        f"channel {channel['name']} is failing: {channel['error']}"
        for channel in alerting["failing_channels"]
    ]
    return problems
