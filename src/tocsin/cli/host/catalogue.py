"""Metadata of each setting, read from ``Settings``.

The options of ``tocsin serve``, ``tocsin config show`` and ``configuration.md`` are all made
from here, so that none of them can drift from the settings.
"""

import inspect
import re
import types
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
from typing import Any, Literal, Union, get_args, get_origin

from annotated_types import Ge, Le, MaxLen, MinLen
from pydantic import BeforeValidator
from pydantic.fields import FieldInfo

from tocsin.domain.duration import format_duration, parse_duration
from tocsin.node.setting_sources import file_variables
from tocsin.node.setting_types import IN_BYTES, Separator
from tocsin.node.settings import Settings

_GROUP = re.compile(r"\s*# --- (.+)")
_FIELD = re.compile(r"    (\w+): ")
_UNITS = (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10))


class SettingKind(StrEnum):
    """The value type of a setting."""

    DURATION = "duration"
    BYTES = "bytes"
    INTEGER = "integer"
    NUMBER = "number"
    CHOICE = "choice"
    SWITCH = "switch"
    TEXT = "text"


@dataclass(frozen=True, kw_only=True, slots=True)
class Setting:
    """A server setting's name, type, default and range, for help and documentation."""

    name: str
    group: str
    kind: SettingKind
    description: str
    default: str
    """The default value as it would be typed on the command line; empty if there is none."""
    minimum: str | None
    maximum: str | None
    choices: tuple[str, ...]
    secret: bool
    file_variable: str | None
    """The environment variable that names a file with the value, if the setting has one."""
    separator: str | None
    """What separates the items, if the setting is a list."""

    @property
    def option(self) -> str:
        """The ``tocsin serve`` option that sets this setting, such as ``--port``."""
        return "--" + self.name.replace("_", "-")

    @property
    def variable(self) -> str:
        """The environment variable that sets this setting, such as ``TOCSIN_PORT``."""
        return f"TOCSIN_{self.name.upper()}"

    @property
    def formatted_default(self) -> str:
        """The default for display, with a unit for sizes."""
        if self.kind is SettingKind.BYTES:
            return format_size(int(self.default))
        return self.default

    @property
    def accepted_values(self) -> str:
        """The setting's allowed range or choices as text; empty if it is unrestricted."""
        if self.choices:
            return " | ".join(self.choices)
        if self.minimum is not None and self.maximum is not None:
            return f"{self.minimum} to {self.maximum}"
        if self.minimum is not None:
            return f"at least {self.minimum}"
        if self.maximum is not None:
            return f"at most {self.maximum}"
        return ""


@lru_cache(maxsize=1)
def settings_catalogue() -> tuple[Setting, ...]:
    """Return the description of every server setting, in declaration order."""
    groups = _read_setting_groups()
    return tuple(
        _describe_setting(name, groups.get(name, "Settings"), Settings.model_fields[name])
        for name in groups | Settings.model_fields
    )


def group_settings(settings: Sequence[Setting]) -> Iterator[tuple[str, list[Setting]]]:
    """Yield each group name with its settings, in declaration order."""
    groups: dict[str, list[Setting]] = {}
    for setting in settings:
        groups.setdefault(setting.group, []).append(setting)
    yield from groups.items()


def format_value(setting: Setting, value: Any) -> str:
    """Format a setting's value, masking secrets."""
    if value is None:
        return ""
    if setting.secret:
        return "********"
    if setting.kind is SettingKind.BYTES:
        return format_size(value)
    return hide_password(_format_setting_value(setting.kind, value))


def hide_password(text: str) -> str:
    """Mask passwords in a URL's user info and query."""
    before = re.sub(
        r"(?<=://)([^:/@\s]*):(?:(\S*@)|\S*)",
        lambda found: f"{found[1]}:********@" if found[2] else found[0],
        text,
    )
    return re.sub(r"(?i)(?<=password=)[^&\s]+", "********", before)


def format_size(size: int) -> str:
    """Format a byte count as ``2048 (2 KiB)``, or as a plain number if no unit divides it."""
    human = format_binary_size(size)
    return str(size) if human == str(size) else f"{size} ({human})"


def format_binary_size(size: int) -> str:
    """Format a byte count in whole GiB, MiB or KiB if possible, or else as a plain number."""
    for unit, factor in _UNITS:
        if size >= factor and size % factor == 0:
            return f"{size // factor} {unit}"
    return str(size)


def _read_setting_groups() -> dict[str, str]:
    """Map each setting to its group, read from the ``# --- Group`` comments in ``Settings``."""
    try:
        source = "".join(map(inspect.getsource, (Settings, *Settings.__bases__[1:])))
    except OSError:  # installed without its source
        return {}
    groups = {}
    group = "Settings"
    for line in source.splitlines():
        if heading := _GROUP.match(line):
            group = heading[1].strip()
        elif field := _FIELD.match(line):
            groups[field[1]] = group
    return groups


def _describe_setting(name: str, group: str, field: FieldInfo) -> Setting:
    kind, choices = _infer_setting_kind(field)
    minimum, maximum = _format_bounds(kind, field)
    if field.default_factory is not None or field.default is None:
        default = ""
    elif kind is SettingKind.BYTES:
        default = str(field.default)
    else:
        default = _format_setting_value(kind, field.default)
    return Setting(
        name=name,
        group=group,
        kind=kind,
        description=field.description or "",
        default=default,
        minimum=minimum,
        maximum=maximum,
        choices=choices,
        secret=not field.repr,
        file_variable=file_variables(Settings.model_fields).get(name),
        separator=next((mark.text for mark in field.metadata if isinstance(mark, Separator)), None),
    )


def _infer_setting_kind(field: FieldInfo) -> tuple[SettingKind, tuple[str, ...]]:
    annotation = _unwrap_optional(field.annotation)
    if get_origin(annotation) is Literal:
        return SettingKind.CHOICE, tuple(str(choice) for choice in get_args(annotation))
    metadata = (*field.metadata, *getattr(annotation, "__metadata__", ()))
    if any(isinstance(m, BeforeValidator) and m.func is parse_duration for m in metadata):
        return SettingKind.DURATION, ()
    if annotation is bool:
        return SettingKind.SWITCH, ()
    if annotation is int:
        return (SettingKind.BYTES if IN_BYTES in field.metadata else SettingKind.INTEGER), ()
    if annotation is float:
        return SettingKind.NUMBER, ()
    return SettingKind.TEXT, ()


def _unwrap_optional(annotation: Any) -> Any:
    if get_origin(annotation) in (Union, types.UnionType):
        members = [part for part in get_args(annotation) if part is not types.NoneType]
        return members[0] if len(members) == 1 else annotation
    return annotation


def _format_bounds(kind: SettingKind, field: FieldInfo) -> tuple[str | None, str | None]:
    minimum = maximum = None
    for rule in field.metadata:
        match rule:
            case Ge(ge=bound):
                minimum = _format_setting_value(kind, bound)
            case Le(le=bound):
                maximum = _format_setting_value(kind, bound)
            case MinLen(min_length=length):
                minimum = str(length)
            case MaxLen(max_length=length):
                maximum = f"{length} characters"
    return minimum, maximum


def _format_setting_value(kind: SettingKind, value: Any) -> str:
    match kind:
        case SettingKind.DURATION:
            return format_duration(value)
        case SettingKind.BYTES:
            return format_binary_size(value)
        case SettingKind.SWITCH:
            return "true" if value else "false"
        case SettingKind.NUMBER:
            return f"{value:g}"
        case _:
            return str(value)
