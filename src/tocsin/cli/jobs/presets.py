"""``--preset``, which answers the editor's question "Which runs matter?" with the same fields."""

from collections.abc import Mapping
from typing import Any

from tocsin.cli.common.failure import usage_error
from tocsin.client.presets import PRESETS, add_preset, get_recurrence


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
    from tocsin.cli.common.times import now_ms
    from tocsin.domain.errors import InvalidInput
    from tocsin.domain.schedule.parsing import parse_schedule

    stored = stored or {}
    try:
        gap = parse_schedule(get_recurrence(given, stored), now=now_ms()).shortest_gap()
    except InvalidInput:  # The job does not repeat, or the server will say what is wrong.
        gap = None
    return add_preset(preset, given, stored, gap)
