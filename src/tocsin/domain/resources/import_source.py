"""The record of the file from which ``tocsin import`` made a job or monitor."""

from collections.abc import Mapping
from typing import Any

SOURCE_KEY = "imported_from"
"""The key in the resource's metadata."""

TARGET_KEY = "imported_target"
"""For a job from a pipe, the key of a hash of the target that the import gave it.

The hash survives edits of the import's output, and so tells that output from another import's.
"""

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


def is_same_import(first: Mapping[str, Any], second: Mapping[str, Any]) -> bool:
    """Whether the metadata of two imported jobs name the same file, or the same piped entry."""
    return all(first.get(key) == second.get(key) for key in (SOURCE_KEY, TARGET_KEY))
