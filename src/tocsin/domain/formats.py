"""Formats: which nodes can read a stored definition.

Each node publishes the newest format that it supports. A node of an older format would fail on a
newer feature, ignore it, or drop it in an edit.
"""

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Any


@dataclass(frozen=True)
class Feature:
    """A resource, field, kind or value, and the first format that has it."""

    format: int
    resource: str
    selector: str = ""
    """``path`` or ``path=value`` in the stored JSON; empty for the resource itself."""
    _: KW_ONLY
    default: object = None
    """The stored value, besides null, of a field that is not in use."""
    within: str = ""
    """The selector of a target or channel kind, if the field is new for that kind only."""

    @property
    def path(self) -> str:
        """The dotted path of the field."""
        return self.selector.partition("=")[0]

    def is_used(self, definition: Mapping[str, Any]) -> bool:
        """Whether a definition, in its stored form, uses the feature."""
        return _matches(definition, self.within, None) and _matches(
            definition, self.selector, self.default
        )


FEATURES = [
    Feature(2, "board"),
    Feature(2, "channel"),
    Feature(2, "key", "actions=acknowledge"),
    Feature(2, "monitor"),
    Feature(2, "rule"),
    Feature(2, "silence"),
    Feature(3, "channel", "settings.oauth_client_id", within="kind=email"),
    Feature(3, "channel", "settings.oauth_client_secret", within="kind=email"),
    Feature(3, "channel", "settings.oauth_refresh_token", within="kind=email"),
    Feature(3, "channel", "settings.oauth_scope", within="kind=email"),
    Feature(3, "channel", "settings.oauth_token_url", within="kind=email"),
    Feature(3, "credential"),
    Feature(3, "digest"),
    Feature(3, "job", "pool"),
    Feature(3, "job", "retry.on=exit"),
    Feature(3, "job", "schedule.oncalendar"),
    Feature(3, "job", "target.amqp"),
    Feature(3, "job", "target.command"),
    Feature(3, "job", "target.credential"),
    Feature(3, "job", "target.deferred"),
    Feature(3, "job", "target.function"),
    Feature(3, "job", "target.sqs"),
    Feature(3, "key", "actions=command"),
    Feature(3, "monitor", "failure_keywords", default=[]),
    Feature(3, "monitor", "ignore_keywords", default=False),
    Feature(3, "monitor", "schedule.oncalendar"),
    Feature(3, "monitor", "shortest_run"),
    Feature(3, "monitor", "start_keywords", default=[]),
    Feature(3, "monitor", "success_codes", default=[]),
    Feature(3, "monitor", "success_keywords", default=[]),
    Feature(3, "monitor", "unmatched"),
    Feature(3, "pool"),
    Feature(3, "runner"),
    Feature(3, "secret", "source"),
    Feature(3, "silence", "recurring.oncalendar"),
    Feature(4, "calendar"),
    *(
        Feature(4, resource, f"{schedule}.{field}")
        for resource, schedule in (
            ("job", "schedule"),
            ("monitor", "schedule"),
            ("silence", "recurring"),
        )
        for field in ("business_day", "calendar", "repeat", "when_closed")
    ),
    Feature(4, "job", "after"),
    Feature(4, "job", "links"),
    Feature(4, "job", "notify_output"),
    Feature(4, "job", "owner"),
    Feature(4, "job", "retention"),
    Feature(4, "job", "params"),
    Feature(4, "job", "retry.on=keyword"),
    Feature(4, "job", "success_retention"),
    Feature(4, "job", "schedule.on_demand"),
    Feature(4, "job", "target.failure_keywords"),
    Feature(4, "job", "target.success_keywords"),
    Feature(4, "job", "wait"),
    Feature(4, "limit"),
    Feature(4, "pool", "expire_after"),
    Feature(4, "rule", "skipped_percent"),
    Feature(4, "runner", "allow_schedules", default=False),
    Feature(4, "rule", "when.kinds=component"),
    Feature(4, "silence", "when.kinds=component"),
    Feature(5, "source"),
]
"""Everything added after format 1. An entry includes the fields that were released with it."""


TIMED_PAUSE = Feature(4, "pause", "until")
SKIP = Feature(4, "skip")
DRAIN = Feature(4, "drain")
HOOK = Feature(4, "trigger URL")
PAST_TRIGGER = Feature(4, "trigger", "fire_time")
BACKFILL = Feature(4, "backfill")
"""Actions whose stored state a node of an older format would ignore."""

CHANNEL_SECRETS = Feature(4, "channel", "settings")
"""References to secrets, which a node of an older format would send as text."""

PLACEHOLDERS = {
    Feature(4, "job", "target=fire_date or since"): "fire_date|since",
    Feature(5, "job", "target=period_date"): "period_date",
}
"""Placeholders that a node of an older format cannot render, with a pattern for their names."""

COMPONENT_INCIDENT = Feature(4, "incident", "subjects.kind=component")
"""Such an incident is not opened until every node can read it."""

FILE_PAUSE = Feature(5, "job", "paused")
RETIREMENT = Feature(5, "retired job")
"""What a runner's file can do to a job, and no request can."""

REPAIR = Feature(5, "repair")
"""An older node would ignore its triggered periods, and repeat those that are done."""

REPEAT_UNCERTAIN = Feature(5, "backfill", "repeat_uncertain")
"""An older node would drop it when it stores the backfill's progress."""

SUPERSESSION = Feature(5, "superseded run")
"""Until every node can read this reason, such a run has the reason ``changed``."""


def current_format() -> int:
    """Return the format that this version publishes."""
    return max(feature.format for feature in (*FEATURES, RETIREMENT))


def added_features(
    resource: str, definition: Mapping[str, Any], previous: Mapping[str, Any] | None = None
) -> list[Feature]:
    """List the features that a definition uses and its previous version did not."""
    added = [
        feature
        for feature in FEATURES
        if feature.resource == resource
        and feature.is_used(definition)
        and (previous is None or not feature.is_used(previous))
    ]
    if resource == "job" and "{{" in (target := str(definition.get("target"))):
        before = str(previous and previous.get("target"))
        for feature, names in PLACEHOLDERS.items():
            if _has_placeholder(target, names) and not _has_placeholder(before, names):
                added.append(feature)
    return added


def _has_placeholder(text: str, names: str) -> bool:
    # The literal comes first, so that the search can skip to it.
    return re.search(r"\{\{(?<!\{{3})(?:\{{4})*\s*" + f"(?:{names})", text) is not None


def _matches(definition: Mapping[str, Any], selector: str, default: object) -> bool:
    if not selector:
        return True
    path, _, expected = selector.partition("=")
    values: list[Any] = [definition]
    for name in path.split("."):
        values = [
            parent[name]
            for value in values
            for parent in _as_list(value)
            if isinstance(parent, dict) and name in parent
        ]
    if expected:
        return any(expected in _as_list(value) for value in values)
    return any(value is not None and value != default for value in values)


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
