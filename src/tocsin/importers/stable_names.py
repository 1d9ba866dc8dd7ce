"""Choose names that do not depend on the order of the entries, or on what is imported later.

An entry that an earlier import named keeps that name. Any other gets its plain name if nothing
else has or wants it, and otherwise that name with a hash of the entry.
"""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.kinds import Every
from tocsin.importers.names import NameAllocator, append_hash

_HASH_SUFFIX = re.compile(r"-[0-9a-f]{6}$")


@dataclass(frozen=True, slots=True)
class NameRequest:
    """An entry that needs a name."""

    plain: str
    """The name that it gets if there is no conflict."""
    keys: Sequence[str]
    """Texts by which it is recognized, from the most exact to the least."""


def assign_names(
    requests: Sequence[NameRequest], existing: Mapping[str, Collection[str]]
) -> list[str]:
    """Return a different name for each request; ``existing`` has the keys of the names in use."""
    with_hash = [append_hash(request.plain, request.keys[0]) for request in requests]
    owners: dict[str, list[str]] = defaultdict(list)
    for name, keys in existing.items():
        for key in (name, *keys):
            owners[key].append(name)
    names: dict[int, str] = {}
    kept: set[str] = set()
    candidates = [(name, *request.keys) for name, request in zip(with_hash, requests, strict=True)]
    for rank in range(max(map(len, candidates), default=0) if existing else 0):
        wanted: dict[str, list[int]] = defaultdict(list)
        for index, keys in enumerate(candidates):
            if index not in names and rank < len(keys):
                wanted[keys[rank]].append(index)
        for key, indexes in wanted.items():
            # A key that fits different entries does not say whose name it is.
            if len({with_hash[index] for index in indexes}) == 1:
                free = [name for name in owners.get(key, ()) if name not in kept]
                names.update(zip(indexes, free, strict=False))
                kept.update(free[: len(indexes)])
    allocator = NameAllocator("")
    for name in existing:
        allocator.reserve(name)
    others = [index for index in range(len(requests)) if index not in names]
    variants = Counter(plain for plain, _ in {(requests[i].plain, with_hash[i]) for i in others})
    for index in others:
        plain = requests[index].plain
        is_contested = variants[plain] > 1 or plain in existing
        names[index] = allocator.allocate(with_hash[index] if is_contested else plain)
    return [names[index] for index in range(len(requests))]


def make_key(*parts: object) -> str:
    """Return a text that is equal for equal values, whatever the order of their fields."""
    return json.dumps(parts, sort_keys=True, default=str)


def strip_hash(name: str) -> str:
    """Return the plain name from which a name was made."""
    return _HASH_SUFFIX.sub("", name)


def definition_keys(plain: str, definition: Mapping[str, Any]) -> list[str]:
    """Return the keys of a job or monitor, as an import or ``tocsin export`` writes it."""
    when = _schedule_key(definition.get("schedule"))
    target = definition.get("target")
    if not isinstance(target, dict):
        return [make_key(plain, when)]
    if "shell" in target or str(target.get("command")).startswith("#!"):
        # Scripts are edited often, and several jobs may have the same one.
        script = [plain, target.get("command")]
        return [
            make_key(script, when, target.get("runner")),
            make_key(script),
            make_key(plain, when),
        ]
    if "command" in target:  # The name of the command already stands for its schedule.
        return [make_key(target["command"], target.get("runner"))]
    request = [target.get(field) for field in ("url", "sqs", "body", "body_text", "body_base64")]
    details = [target.get(field) for field in ("method", "headers")]
    return [make_key(when, request, details), make_key(when, request)]


def _schedule_key(schedule: Any) -> str:
    if isinstance(schedule, dict):
        with suppress(InvalidInput):
            kind = parse_schedule(schedule, now=0).kind
            return str(kind.interval if isinstance(kind, Every) else kind)
    return str(schedule)
