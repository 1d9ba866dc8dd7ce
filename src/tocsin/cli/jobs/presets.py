"""``--preset``, which answers the editor's question "Which runs matter?" with the same fields."""

from collections.abc import Mapping, Sequence
from typing import Any

from tocsin.cli.common.failure import usage_error

PRESETS = ("latest", "every", "never-twice")

_TIMEOUTS = frozenset({"timeout", "504", "524"})
"""A proxy reports its own timeout as 504 or 524, while the application goes on working."""
_REPEATING_KINDS = ("cron", "oncalendar", "every")


def parse_preset(text: str | None) -> str | None:
    """Return the preset that the option names; raises ``CommandFailed`` if it is unknown."""
    if text is None:
        return None
    if (preset := text.lower().replace("_", "-")) not in PRESETS:
        raise usage_error(f"--preset {text!r}: choose latest, every or never-twice")
    return preset


def apply_preset(
    preset: str, given: Mapping[str, Any], stored: Mapping[str, Any] | None = None
) -> dict[str, Any]:
    """Add a preset's fields to those that options have ``given`` for a new or a ``stored`` job."""
    # Slow to import.
    from tocsin.domain.duration import format_duration
    from tocsin.domain.executions.deploy_retries import choose_deploy_retries
    from tocsin.domain.executions.retry_policy import RetryPolicy
    from tocsin.domain.schedule import KIND_NAMES
    from tocsin.domain.targets.registry import TARGETS

    stored = stored or {}

    def get_part(name: str, kinds: Sequence[str]) -> Mapping[str, Any]:
        new = given.get(name) or {}
        return new if any(kind in new for kind in kinds) else stored.get(name) or {}

    schedule = get_part("schedule", KIND_NAMES)
    retry: dict[str, Any] = {
        "on": _without_timeouts(stored["retry"]["on"] if stored else RetryPolicy().on)
    }
    if "url" in get_part("target", [target.kind for target in TARGETS]):
        chosen = choose_deploy_retries(_find_shortest_gap(schedule))
        retry |= {
            "max_attempts": chosen.max_attempts,
            "initial": format_duration(chosen.initial),
            "factor": chosen.factor,
            "max": format_duration(chosen.max),
        }
    # No later run makes up for the work that a trigger or a parent has brought.
    waits = preset != "latest" or "on_demand" in schedule or given.get("after", stored.get("after"))
    return {
        "track": "latest" if preset == "latest" else "every",
        "overlap": "queue" if waits else "skip",
        "delivery": "at_most_once" if preset == "never-twice" else "at_least_once",
        **given,
        "retry": retry | given.get("retry", {}),
    }


def _without_timeouts(conditions: Sequence[str]) -> list[str]:
    kept = (condition for condition in conditions if condition not in _TIMEOUTS)
    return ["500-503" if condition == "5xx" else condition for condition in kept]


def _find_shortest_gap(schedule: Mapping[str, Any]) -> int | None:
    from tocsin.cli.common.times import now_ms
    from tocsin.domain.errors import InvalidInput
    from tocsin.domain.schedule.parsing import parse_schedule

    times = {kind: value for kind, value in schedule.items() if kind in _REPEATING_KINDS}
    try:
        return parse_schedule(times, now=now_ms()).shortest_gap()
    except InvalidInput:  # The job does not repeat, or the server will say what is wrong.
        return None
