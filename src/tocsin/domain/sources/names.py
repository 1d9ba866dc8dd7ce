"""The names and tags of a source's monitors. Adapters compute the same, so they cannot change."""

import hashlib
import re
from typing import Final

SOURCE_PATTERN: Final = "^[a-z0-9][a-z0-9_-]{0,39}$"
"""Without dots, so that two sources cannot arrive at the same monitor name."""

_MAX_NAME = 100


def source_tag(source: str) -> str:
    """Return the tag that all monitors of a source have."""
    return f"source:{source}"


def monitor_prefix(source: str) -> str:
    """Return how the names of a source's monitors begin."""
    return f"{source}."


def source_of(monitor: str) -> str:
    """Return the name of the source that a monitor of this name would belong to."""
    return monitor.partition(".")[0]


def monitor_name(source: str, key: str) -> str:
    """Return the name of an entry's monitor, with a hash only if the key had to be changed."""
    prefix = monitor_prefix(source)
    if re.fullmatch(r"[a-z0-9]([a-z0-9._-]*[a-z0-9])?", key) and len(prefix + key) <= _MAX_NAME:
        return prefix + key
    words = re.sub(r"[^a-z0-9._]+", "-", key.lower())[:48].strip("-._")
    hashed = hashlib.sha256(key.encode("utf-8", "replace")).hexdigest()[:8]
    return f"{prefix}{words}-{hashed}" if words else prefix + hashed
