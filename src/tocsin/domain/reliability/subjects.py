"""The rows of reliability reports: recurring jobs, monitors, and groups of one-off jobs."""

import json
from enum import StrEnum
from functools import lru_cache

from tocsin.domain.value import Value

ONE_OFF_KIND = "at"
"""The schedule kind of one-off jobs."""

MAX_GROUPS = 500
"""The most tag groups of one-off jobs per namespace and day; rare tags are dropped beyond it."""

GROUP_PREFIX = "["
"""The key of a group is a JSON array: its namespace, then its tags."""


class LabelKind(StrEnum):
    """The kind of resource that a row of a reliability report describes."""

    JOB = "job"
    MONITOR = "monitor"
    ONE_OFF = "one_off"
    """All one-off jobs with the same tags."""
    TAG = "tag"
    NAMESPACE = "namespace"


class RowLabel(Value, frozen=True, kw_only=True, gc=False):
    """The name, kind and tags that identify a row of a reliability report."""

    kind: LabelKind
    name: str
    namespace: str | None = None
    id: str | None = None
    tags: tuple[str, ...] = ()
    deleted: bool = False


@lru_cache(maxsize=1_024)
def group_key(namespace: str, tags: tuple[str, ...]) -> str:
    """Return the key under which one-off jobs with these tags are counted."""
    return json.dumps([namespace, *sorted(set(tags))], separators=(",", ":"))


def group_label(key: str) -> RowLabel:
    """Return the name and tags of the report row for a group of one-off jobs."""
    namespace, *tags = json.loads(key)
    name = f"One-off jobs ({', '.join(tags)})" if tags else "One-off jobs"
    return RowLabel(kind=LabelKind.ONE_OFF, name=name, namespace=namespace, tags=tuple(tags))
