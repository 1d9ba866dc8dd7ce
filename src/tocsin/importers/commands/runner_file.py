"""Read and extend a runner's TOML configuration file."""

import json
import re
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from tocsin.domain.control_characters import CONTROL_CHARACTERS
from tocsin.domain.resources.import_source import PIPE
from tocsin.importers.errors import InvalidFile, Untranslatable
from tocsin.importers.references import looks_like_credential
from tocsin.importers.stable_names import make_key, strip_hash
from tocsin.standalone.runner.config import ConfigError, parse_config

Command = Mapping[str, Any]
"""The settings of one ``[commands.NAME]`` table."""

_CRON_COMMENT = "imported from a crontab line with the schedule "
_TABLE_WITH_CRON = re.compile(
    rf'^\[commands\."?([\w.-]+)"?\]\n# {_CRON_COMMENT}(.*?)(?: in (.*))?$', re.MULTILINE
)
_FITS_LITERAL_STRING = re.compile(r"(?:[\n -&(-~]|'(?!''|\Z))*")
_PASSWORD_IN_URL = re.compile(r"://[^/@\s:]*:[^/@\s]+@")


@dataclass(frozen=True, kw_only=True, slots=True)
class CommandTable:
    """A command in a runner's file, with the comments that go with it."""

    settings: Command
    cron: str = ""
    """The schedule of its crontab line, which tells lines with the same command apart."""
    source: str = ""
    """What identifies that crontab."""
    comments: Sequence[str] = ()


def validate_command(command: Command) -> Command:
    """Return a command without unset fields and with its passwords marked as secret.

    Raises ``Untranslatable`` if the runner would reject it.
    """
    secret = find_secret_variables(command.get("env", {}))
    command = {key: value for key, value in {**command, "secret_env": secret}.items() if value}
    try:
        parse_config(_render_table("imported", CommandTable(settings=command)))
    except ConfigError as error:
        raise Untranslatable(f"the runner would reject it: {error}") from None
    return command


def find_secret_variables(env: Mapping[str, str]) -> list[str]:
    """Name the variables that seem to hold a password."""
    return [
        name
        for name, value in env.items()
        if value and (looks_like_credential(name) or _PASSWORD_IN_URL.search(value))
    ]


def read_tables(text: str) -> dict[str, CommandTable]:
    """Return the commands of a runner's file; raise ``InvalidFile`` if it is invalid."""
    lines = {
        name: {"cron": cron, "source": source}
        for name, cron, source in _TABLE_WITH_CRON.findall(_validate_config(text))
    }
    return {
        name: CommandTable(settings=_with_unit(settings), **lines.get(name, {}))
        for name, settings in tomllib.loads(text).get("commands", {}).items()
    }


def _with_unit(settings: Command) -> Command:
    """Recognize the script with which 0.4.0 started a service, for a repeated import."""
    if not (old := re.match(r"unit='?([^\s']+)'? scope=(--user)?\n", settings.get("script", ""))):
        return settings
    others = {key: value for key, value in settings.items() if key != "script"}
    return others | {"unit": old[1]} | ({"user_unit": True} if old[2] else {})


def command_keys(name: str, table: CommandTable) -> list[str]:
    """Return the keys by which a later import recognizes a command."""
    program = [table.settings.get(key) for key in ("script", "argv", "unit", "stdin", "user")]
    surroundings = [table.settings.get(key) for key in ("env", "shell", "directory")]
    return [
        make_key(table.cron, program, surroundings),
        make_key(table.cron, program, strip_hash(name)),
    ]


def rescheduled_keys(name: str, table: CommandTable) -> list[str]:
    """Return the keys by which a later import of the same crontab recognizes a rescheduled line."""
    if not table.source or table.source.endswith(PIPE):
        return []
    return command_keys(name, replace(table, cron=f"any in {table.source}"))


def append_commands(
    text: str, tables: Mapping[str, CommandTable], known: Mapping[str, CommandTable]
) -> str:
    """Return the text of a runner's file, followed by the commands that are not yet ``known``.

    Raises ``InvalidFile`` if a known command has other settings.
    """
    changed = [
        name
        for name, table in tables.items()
        if _behaviour(known.get(name, table)) != _behaviour(table)
    ]
    if changed:
        raise InvalidFile(
            f"it already has {', '.join(changed[:10])}, with other settings",
            hint="Remove the old commands to replace them, or pass --prefix to keep both.",
        )
    added = [_render_table(name, table) for name, table in tables.items() if name not in known]
    if not added:
        return text
    return _validate_config("\n\n".join(filter(None, [text.rstrip(), *added])) + "\n")


def _behaviour(table: CommandTable) -> Command:
    # A file that 0.9.0 or earlier has imported has no overlap for a job that allows it.
    return {"overlap": "allow", **table.settings, "secret_env": None, "paused": None}


def _validate_config(text: str) -> str:
    try:
        parse_config(text)
    except ConfigError as error:
        raise InvalidFile(str(error)) from None
    return text


def _render_table(name: str, table: CommandTable) -> str:
    origin = [f"{_CRON_COMMENT}{table.cron} in {table.source}"] if table.cron else []
    comments = [*origin, *table.comments]
    lines = (CONTROL_CHARACTERS.sub("\ufffd", comment).split("\n") for comment in comments)
    return "\n".join(
        [
            f"[commands.{_render_key(name)}]",
            *(f"# {line}" for part in lines for line in part),
            *_render_settings(table.settings),
        ]
    )


def _render_settings(settings: Command) -> list[str]:
    return [f"{_render_key(key)} = {_render_value(value)}" for key, value in settings.items()]


def _render_key(key: str) -> str:
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else _render_value(key)


def _render_value(value: Any) -> str:
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_render_settings(value))} }}"
    if isinstance(value, str) and "\n" in value and _FITS_LITERAL_STRING.fullmatch(value):
        return f"'''\n{value}'''"
    # JSON's strings, numbers, booleans and arrays are valid TOML, once DEL is escaped.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
