"""Example request bodies for the OpenAPI document."""

from collections.abc import Mapping
from typing import Any

CHANNEL: Mapping[str, Any] = {
    "kind": "webhook",
    "settings": {"url": "https://example.com/alerts"},
    "default": True,
}
RULE: Mapping[str, Any] = {
    "when": {"tags": ["payments"]},
    "failures": 2,
    "severity": "critical",
    "remind": "1h",
}
SILENCE: Mapping[str, Any] = {
    "when": {"tags": ["reports"]},
    "recurring": {"cron": "0 22 * * *", "timezone": "Europe/Berlin"},
    "duration": "8h",
    "passes": "critical",
}
BOARD: Mapping[str, Any] = {
    "channel": "ops",
    "title": "Nightly imports",
    "window": "00:00-06:00",
    "timezone": "Asia/Jakarta",
    "tags": ["import"],
}
DIGEST: Mapping[str, Any] = {"channel": "ops", "every": "month", "tags": ["team:payments"]}
