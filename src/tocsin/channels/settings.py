"""Declaration, validation and typed access for the settings of a channel kind."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, TypeGuard, assert_never
from urllib.parse import unquote

from tocsin.delivery.http import RESERVED, CallFailed
from tocsin.delivery.http.url import parse_url
from tocsin.domain.alerts.summaries.daily_summary import ON_BY_DEFAULT, SETTING
from tocsin.domain.calls.placeholders import SECRET_REFERENCE
from tocsin.domain.errors import FieldProblem
from tocsin.domain.jobs.model import Json
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.services.alerts.channel_secrets import as_written

MAX_LENGTH: Final = 2_000
"""Maximum length of a text value."""
MAX_TEMPLATE: Final = 10_000
MAX_ENTRIES: Final = 50
"""Maximum number of entries in a list or object."""

_NAME_IN_BRACES = re.compile(r"\{\{ {0,9}([A-Za-z_]{1,20}) {0,9}\}\}")
"""A placeholder in a URL, which needs no masking. Other braces may be part of a token."""

_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
_HEADER = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]{1,100}")
_PLAIN_WORD = re.compile(r"[A-Z]?[a-z]{0,15}\d{0,4}|k8s")
_MICROSOFT_TENANT = re.compile(r"(?<=^https://login\.microsoftonline\.com/)[^/?#]+")
"""The tenant id in Microsoft's token URL, which is public though it looks like a token."""


class SettingType(StrEnum):
    """The data type of a setting."""

    TEXT = "text"
    ID = "id"
    """A string or an integer, because some services have numeric ids."""
    URL = "url"
    NUMBER = "number"
    SWITCH = "switch"
    """``true`` or ``false``."""
    CHOICE = "choice"
    TEXTS = "texts"
    """A list of strings, or a single string."""
    HEADERS = "headers"
    """An object that maps HTTP header names to values."""
    TEMPLATE = "template"
    """Text with placeholders, which may have several lines."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Setting:
    """The declaration of one channel setting."""

    name: str
    description: str
    """Help text: what the setting is and where to find its value."""
    form: SettingType = SettingType.TEXT
    required: bool = False
    secret: bool = False
    """Whether the value is a credential, which is encrypted and never shown."""
    address: bool = False
    """Whether the setting determines where credentials are sent, as every URL does."""
    default: Json = None
    choices: tuple[str, ...] = ()
    lowest: int = 0
    highest: int = 2**31 - 1
    example: str = ""
    section: str | None = None
    """The title under which forms collapse a setting that few need."""


def daily_summary_setting(kind: str) -> Setting:
    """Declare the switch of the daily summary, for a kind of channel that need not page anybody."""
    return Setting(
        name=SETTING,
        description="Repeat each morning what still needs attention, if anything does.",
        form=SettingType.SWITCH,
        default=kind in ON_BY_DEFAULT,
    )


def validate_settings(
    declared: Sequence[Setting], values: Mapping[str, Json]
) -> list[FieldProblem]:
    """Return a validation error for each channel setting that is unknown, missing or invalid."""
    names = [setting.name for setting in declared]
    found = [
        FieldProblem(
            field=name,
            message=f"is an unknown setting; valid settings are {', '.join(names)}",
            code="unknown",
        )
        for name in values
        if name not in names
    ]
    for setting in declared:
        value = values.get(setting.name)
        if value is None or value in ("", [], {}):
            if setting.required:
                message = f"is missing: {setting.description}"
                found.append(FieldProblem(field=setting.name, message=message, code="required"))
        elif (problem := _value_error(setting, value)) is not None:
            found.append(FieldProblem(field=setting.name, message=problem))
    return found


def _value_error(setting: Setting, value: Json) -> str | None:
    match setting.form:
        case SettingType.TEXT:
            return _text_error(value)
        case SettingType.ID:
            return None if _is_integer(value) else _text_error(value)
        case SettingType.URL:
            return _text_error(value) or _url_error(str(value))
        case SettingType.NUMBER:
            if not _is_integer(value):
                return f"must be a whole number from {setting.lowest} to {setting.highest}"
            if not setting.lowest <= value <= setting.highest:
                return f"must be from {setting.lowest} to {setting.highest}"
            return None
        case SettingType.SWITCH:
            return None if isinstance(value, bool) else "must be true or false"
        case SettingType.CHOICE:
            if value in setting.choices:
                return None
            return f"must be one of {', '.join(setting.choices)}"
        case SettingType.TEXTS:
            texts = value if isinstance(value, list) else [value]
            if len(texts) > MAX_ENTRIES:
                return f"has {len(texts)} entries; {MAX_ENTRIES} are accepted"
            return next(
                (problem for text in texts if (problem := _text_error(text, "each entry "))), None
            )
        case SettingType.HEADERS:
            return _headers_error(value)
        case SettingType.TEMPLATE:
            fits = isinstance(value, str) and len(value) <= MAX_TEMPLATE
            return None if fits else f"must be a string of up to {MAX_TEMPLATE:,} characters"
    assert_never(setting.form)


def _is_integer(value: Json) -> TypeGuard[int]:
    return isinstance(value, int) and not isinstance(value, bool)


def _text_error(value: Json, which: str = "") -> str | None:
    if not isinstance(value, str) or not value.strip():
        return f"{which}must be a string"
    if len(value) > MAX_LENGTH:
        return f"{which}has {len(value):,} characters; {MAX_LENGTH:,} are accepted"
    if _CONTROL.search(value):
        return f"{which}must be on one line, without control characters"
    return None


def _url_error(value: str) -> str | None:
    try:
        parse_url(value)
    except CallFailed as error:
        reason = error.reason.removeprefix("the URL cannot be called: ")
        return f"must be an absolute https:// or http:// URL: {reason}"
    return None


def _headers_error(value: Json) -> str | None:
    if not isinstance(value, dict):
        return 'must be an object such as {"X-Team": "ops"}'
    if len(value) > MAX_ENTRIES:
        return f"has {len(value)} headers; {MAX_ENTRIES} are accepted"
    for name, text in value.items():
        if not _HEADER.fullmatch(name):
            return f"{name[:100]!r} is an invalid header name; use letters, digits and -"
        if name.lower() in RESERVED:
            return f"{name} is set by Tocsin; leave it out"
        if (problem := _text_error(text)) is not None:
            return f"{name} {problem}"
    return None


def _find_secrets_in_url(url: str) -> list[str]:
    """Return the parts of a URL's path and query that may be secret tokens.

    These are values of parameters with credential-like names, and parts that are not plain words.
    """
    if origin := SECRET_REFERENCE.match(url):
        url = f"https://host{url[origin.end() :]}"
    url = _MICROSOFT_TENANT.sub("", _NAME_IN_BRACES.sub("/", SECRET_REFERENCE.sub("", url)))
    parts, unmasked = (re.split("[/?&=#]", text)[3:] for text in (url, mask_credentials(url)))
    return [
        part
        for part in parts
        if part not in unmasked or not all(map(_PLAIN_WORD.fullmatch, re.split("[-_.]", part)))
    ]


class SettingValues:
    """Typed access to validated settings, with defaults applied."""

    def __init__(self, declared: Sequence[Setting], values: Mapping[str, Json]) -> None:
        self._urls = [setting.name for setting in declared if setting.form is SettingType.URL]
        self._values: dict[str, Json] = {}
        for setting in declared:
            value = values.get(setting.name)
            empty = value is None or value in ("", [], {})
            self._values[setting.name] = setting.default if empty else value

    def text(self, name: str) -> str:
        """Return a setting's value as a string, or an empty string if it is unset."""
        value = self._values[name]
        if _is_integer(value):
            return str(value)
        return value.strip() if isinstance(value, str) else ""

    def template(self, name: str) -> tuple[str, Mapping[str, str]]:
        """Return a template as it was written, and the values of its secrets."""
        value = self._values[name]
        written, secrets = as_written(value if isinstance(value, str) else "")
        return written.strip(), secrets

    def secret_url_names(self) -> frozenset[str]:
        """Return the names of the URL settings whose values may contain a token."""
        return frozenset(name for name in self._urls if _find_secrets_in_url(self.text(name)))

    def url_secrets(self) -> list[str]:
        """Return the possible tokens in all URL settings, to mask them in error messages."""
        tokens = [token for name in self._urls for token in _find_secrets_in_url(self.text(name))]
        return [*tokens, *map(unquote, tokens)]

    def number(self, name: str) -> int | None:
        """Return an integer setting, or ``None`` if it is unset."""
        value = self._values[name]
        return value if _is_integer(value) else None

    def boolean(self, name: str) -> bool:
        """Return a boolean setting."""
        return self._values[name] is True

    def text_list(self, name: str) -> tuple[str, ...]:
        """Return a list setting in order, without duplicates."""
        value = self._values[name]
        texts = value if isinstance(value, list) else [value]
        return tuple(dict.fromkeys(text.strip() for text in texts if isinstance(text, str)))

    def headers(self, name: str) -> tuple[tuple[str, str], ...]:
        """Return a headers setting as pairs of name and value."""
        value = self._values[name]
        if not isinstance(value, dict):
            return ()
        return tuple((header, text) for header, text in value.items() if isinstance(text, str))
