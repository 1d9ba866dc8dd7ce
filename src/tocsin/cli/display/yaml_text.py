"""Formatting of values as readable YAML that YAML 1.1 and 1.2 parsers read the same way."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from tocsin.cli.display.terminal import escape_controls

WIDTH = 100
"""Maximum line width for an inline list or mapping."""

_WORD = re.compile(r"[A-Za-z][A-Za-z0-9_]*([./-][A-Za-z0-9_]+)*")
_RESERVED_WORDS = frozenset({"true", "false", "null", "yes", "no", "on", "off", "y", "n"})


def yaml_scalar(value: Any) -> str:
    """Format a YAML scalar, quoting strings unless they are plain words."""
    if isinstance(value, str) and _WORD.fullmatch(value) and value.lower() not in _RESERVED_WORDS:
        return value
    return escape_controls(json.dumps(value, ensure_ascii=False))


def yaml_list_lines(definitions: list[Mapping[str, Any]], indent: str) -> Iterator[str]:
    """Yield the lines of a block-style YAML list."""
    for definition in definitions:
        first, *others = _render_mapping_lines(definition, f"{indent}  ")
        yield f"{indent}- {first.lstrip()}"
        yield from others


def _render_mapping_lines(value: Mapping[str, Any], indent: str) -> Iterator[str]:
    for name, part in value.items():
        start = f"{indent}{yaml_scalar(name)}:"
        line = f"{start} {yaml_inline(part)}"
        if len(line) <= WIDTH or not part or not isinstance(part, dict | list):
            yield line
            continue
        yield start
        if isinstance(part, dict):
            yield from _render_mapping_lines(part, f"{indent}  ")
        else:
            yield from (f"{indent}  - {yaml_inline(item)}" for item in part)


def yaml_inline(value: Any) -> str:
    """Format a value as one-line YAML."""
    if isinstance(value, Mapping):
        pairs = (f"{yaml_scalar(key)}: {yaml_inline(item)}" for key, item in value.items())
        return f"{{{', '.join(pairs)}}}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(yaml_inline, value))}]"
    return yaml_scalar(value)
