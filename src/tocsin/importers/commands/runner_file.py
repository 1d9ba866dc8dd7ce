"""Write imported commands to a runner's TOML configuration file."""

import json
import re
import tomllib
from collections.abc import Mapping
from typing import Any

from tocsin.importers.errors import InvalidFile, Untranslatable
from tocsin.standalone.runner.config import ConfigError, parse_config

Command = Mapping[str, Any]
"""The settings of one ``[commands.NAME]`` table."""


def validate_command(command: Command) -> Command:
    """Return a command without its unset fields; raise ``Untranslatable`` if it is invalid."""
    command = {key: value for key, value in command.items() if value}
    try:
        parse_config(_render_command("imported", command))
    except ConfigError as error:
        raise Untranslatable(f"the runner would reject it: {error}") from None
    return command


def append_commands(text: str, commands: Mapping[str, Command]) -> str:
    """Return the text of a runner's configuration file with the new commands appended.

    Raises ``InvalidFile`` if the file is invalid or has a different command of the same name.
    """
    _validate_config(text)
    existing = tomllib.loads(text).get("commands", {})
    if changed := [name for name, one in commands.items() if existing.get(name, one) != one]:
        raise InvalidFile(
            f"it already has a different command named {', '.join(changed[:10])}",
            hint="Pass --prefix to import under other names, or remove the old commands from it.",
        )
    added = [_render_command(name, one) for name, one in commands.items() if name not in existing]
    if not added:
        return text
    return _validate_config("\n\n".join(filter(None, [text.rstrip(), *added])) + "\n")


def _validate_config(text: str) -> str:
    try:
        parse_config(text)
    except ConfigError as error:
        raise InvalidFile(str(error)) from None
    return text


def _render_command(name: str, command: Command) -> str:
    settings = (f"{key} = {_render_value(value)}" for key, value in command.items())
    return "\n".join([f"[commands.{_render_key(name)}]", *settings])


def _render_key(key: str) -> str:
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else _render_value(key)


def _render_value(value: Any) -> str:
    if isinstance(value, Mapping):
        pairs = (f"{_render_key(key)} = {_render_value(one)}" for key, one in value.items())
        return f"{{ {', '.join(pairs)} }}"
    # JSON's strings, numbers, booleans and arrays are valid TOML, once DEL is escaped.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
