"""Presets, which answer "Which runs matter?" with a job's fields, for the library and the CLI.

A preset is not stored, so the server knows none. The web UI's editor sets the same fields, and both
are tested against ``ui/src/lib/presets.test.json``.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypeAlias, get_args

Preset: TypeAlias = Literal["latest", "every", "never-twice"]
PRESETS: tuple[str, ...] = get_args(Preset)

TARGET_KINDS = ("url", "log", "function", "sqs", "amqp", "command")
_REPEATING_KINDS = ("cron", "oncalendar", "every")
_TIMED_KINDS = (*_REPEATING_KINDS, "at")
_SCHEDULE_KINDS = (*_TIMED_KINDS, "on_demand")

_RETRIED = ("connection", "dns", "408", "425", "429", "500-503")
"""The server's default conditions, without the timeouts."""
_TIMEOUTS = frozenset({"timeout", "504", "524"})
"""A proxy reports its own timeout as 504 or 524, while the application goes on working."""

_MOST_ATTEMPTS, _LONGEST_FIRST_DELAY = 6, 10_000
"""Together, they retry for five minutes. Delays are in milliseconds."""
_SHORTEST_DELAY = 500
_PERCENT_OF_GAP = 85
"""How much of the time between two runs the delays may take. The rest is for their jitter."""


def add_preset(
    preset: str, given: Mapping[str, Any], stored: Mapping[str, Any], gap: int | None
) -> dict[str, Any]:
    """Add a preset's fields to those that are ``given`` for a new job, or for a ``stored`` one.

    ``gap`` is the shortest time between the runs of ``get_recurrence``, in milliseconds.
    """
    if preset not in PRESETS:
        raise ValueError(f"the preset is {preset!r}; choose latest, every or never-twice")
    retry: dict[str, Any] = {"on": _without_timeouts(stored["retry"]["on"] if stored else _RETRIED)}
    if "url" in _get_part("target", TARGET_KINDS, given, stored):
        attempts, initial = choose_deploy_retries(gap)
        retry |= {"max_attempts": attempts, "initial": f"{initial}ms", "factor": 2, "max": "5m"}
    # No later run makes up for the work that a trigger or a parent has brought.
    has_times = _get_part("schedule", _SCHEDULE_KINDS, given, stored).keys() & _TIMED_KINDS
    waits = preset != "latest" or not has_times or given.get("after", stored.get("after"))
    return {
        "track": "latest" if preset == "latest" else "every",
        "overlap": "queue" if waits else "skip",
        "delivery": "at_most_once" if preset == "never-twice" else "at_least_once",
        **given,
        "retry": retry | (given.get("retry") or {}),
    }


def get_recurrence(given: Mapping[str, Any], stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return the field by which the job will repeat, such as ``cron``; empty if there is none."""
    schedule = _get_part("schedule", _SCHEDULE_KINDS, given, stored)
    return {kind: schedule[kind] for kind in _REPEATING_KINDS if schedule.get(kind) is not None}


def choose_deploy_retries(gap: int | None) -> tuple[int, int]:
    """Return the attempts and first delay of retries that outlast a deploy, but not the ``gap``."""
    if gap is None:
        return _MOST_ATTEMPTS, _LONGEST_FIRST_DELAY

    def find_first_delay(attempts: int) -> int:
        # Each delay is twice the one before, and the first is rounded down to a tenth of a second.
        return gap * _PERCENT_OF_GAP // 100 // ((1 << (attempts - 1)) - 1) // 100 * 100

    counts = range(_MOST_ATTEMPTS, 2, -1)
    attempts = next((count for count in counts if find_first_delay(count) >= _SHORTEST_DELAY), 2)
    return attempts, min(find_first_delay(attempts), _LONGEST_FIRST_DELAY)


def _get_part(
    name: str, kinds: Sequence[str], given: Mapping[str, Any], stored: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Return the new schedule or target if it names its kind, or else the stored one."""
    new = given.get(name) or {}
    return new if any(kind in new for kind in kinds) else stored.get(name) or {}


def _without_timeouts(conditions: Sequence[str]) -> list[str]:
    kept = (condition for condition in conditions if condition not in _TIMEOUTS)
    return ["500-503" if condition == "5xx" else condition for condition in kept]
