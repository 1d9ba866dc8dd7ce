"""The record of the file from which ``tocsin import`` made a job or monitor."""

from collections.abc import Mapping
from typing import Any

SOURCE_KEY = "imported_from"
"""The key in the resource's metadata."""

PIPE = " (pipe)"
"""Ends the source of piped input, which different files can share."""

PASTED = f"pasted text{PIPE}"
"""Like piped input, pasted text has no path that would distinguish two files."""

PREFIX_PATTERN = r"[a-z0-9][a-z0-9._-]{0,39}"
"""The prefix that keeps the names of one imported file apart from those of another."""


def read_source(definition: Mapping[str, Any]) -> str | None:
    """Return the source that a definition records, if any."""
    metadata = definition.get("metadata")
    source = metadata.get(SOURCE_KEY) if isinstance(metadata, Mapping) else None
    return source if isinstance(source, str) else None
