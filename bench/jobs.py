"""What the jobs of every workload call: no two have the same URL or body.

The peers' programs import this too, so it needs nothing but the standard library.
"""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Flag, auto
from typing import Any


class Extra(Flag):
    """What a job has beside its own URL and body."""

    NONE = 0
    PLACEHOLDERS = auto()
    """Its body has the fire time and the attempt filled in."""
    SECRET = auto()
    """It sends one of ``SECRETS`` as a bearer token."""
    HEADERS = auto()
    """It has two headers of its own, and the answer repeats one of them."""
    LONG_ANSWER = auto()
    """It is answered with ``LONG_ANSWER``."""


MIX = (Extra.NONE, *Extra)
"""Jobs take turns with these unless a workload says otherwise: a fifth each."""

SECRETS = {
    f"tenant-{number}": "tk_" + hashlib.sha256(b"%d" % number).hexdigest()[:37]
    for number in range(100)
}

_LINES = [
    {
        "id": hashlib.sha256(b"line %d" % number).hexdigest()[:24],
        "text": f"Seat {number}, annual plan, 15% off",
        "cents": 1_900 + 37 * number,
        "booked_at": f"2026-03-{1 + number % 28:02}T09:30:00+01:00",
    }
    for number in range(32)
]
LONG_ANSWER = json.dumps({"lines": _LINES}, separators=(",", ":")).ljust(4_096)
"""4 KiB of JSON, all of which Tocsin keeps in its history."""

LONG_PATH = "/statements/"


def call(number: int, mix: Sequence[Extra] = MIX) -> dict[str, Any]:
    """The call of a job, as the peers store it: ``path``, ``body`` and its extras."""
    extra = mix[number % len(mix)]
    key = hashlib.blake2b(b"%d" % number, digest_size=8).hexdigest()
    tenant = f"tenant-{number // len(mix) % len(SECRETS)}"
    made: dict[str, Any] = {
        "path": f"/invoices/{key}/remind?job={number}",
        "body": {"invoice": key, "to": f"customer-{number}@example.com", "cents": 100 + number},
    }
    if Extra.PLACEHOLDERS in extra:
        made["stamped"] = True
    if Extra.SECRET in extra:
        made["secret"] = tenant
    if Extra.HEADERS in extra:
        made["headers"] = {"X-Tenant": tenant, "X-Request-Id": key}
    if Extra.LONG_ANSWER in extra:
        # nginx goes by the path, the receiver of the tests by the query.
        made["path"] = f"{LONG_PATH}{key}?job={number}&bytes={len(LONG_ANSWER)}"
    return made


def calls(first: int, count: int, origins: Sequence[str]) -> list[dict[str, Any]]:
    """The calls of consecutive jobs; if there are ``origins``, the jobs take turns with them."""
    return [
        call(number) | ({"origin": origins[number % len(origins)]} if origins else {})
        for number in range(first, first + count)
    ]


def target(origin: str, number: int, mix: Sequence[Extra] = MIX) -> dict[str, Any]:
    """The same call as the target of a job of Tocsin."""
    one = call(number, mix)
    made = {"url": origin + one["path"], "body": one["body"]}
    if "stamped" in one:
        made["body"] |= {"at": "{{ fire_time }}", "attempt": "{{ attempt }}"}
    if "secret" in one:
        made["auth"] = {"type": "bearer", "token": f"{{{{ secret.{one['secret']} }}}}"}
    if "headers" in one:
        made["headers"] = one["headers"]
    return made


@dataclass(frozen=True, kw_only=True, slots=True)
class Steady:
    """Calls at even intervals. Recurring jobs take turns with them."""

    rate: int
    start: int
    """When the first call is due."""
    seconds: int
    period: int = 10
    """Seconds between two calls of a recurring job."""

    @property
    def end(self) -> int:
        """The instant after the last call."""
        return self.start + 1_000 * self.seconds

    @property
    def calls(self) -> int:
        """How many calls there are."""
        return self.rate * self.seconds

    @property
    def recurring_jobs(self) -> int:
        """How many recurring jobs make them."""
        return self.rate * self.period

    def due(self, number: int) -> int:
        """When a call is due."""
        return self.start + number * 1_000 // self.rate

    def call_number(self, job: int, fire: int) -> int:
        """Which call a recurring job makes at one of its fire times."""
        return job + (fire - self.start) // (1_000 * self.period) * self.recurring_jobs
