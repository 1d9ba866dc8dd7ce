"""Placeholders such as ``{{ fire_time }}`` in URLs, header values and request bodies.

``{{{{`` produces a literal ``{{``. Templates are parsed when a job is saved, to reject errors
early, and again for rendering.
"""

import json
import re
from collections.abc import Callable, Mapping
from difflib import get_close_matches
from functools import cache, lru_cache
from typing import TypeAlias
from urllib.parse import quote

from tocsin.domain.json_text import json_text
from tocsin.domain.value import Json

TIME_NAMES = ("fire_time", "fire_time_ms", "fire_time_s")

DATE_NAMES = ("fire_date", "period_date")
"""Each may be followed by an offset in days, as in ``fire_date-1``."""

SINCE_NAMES = ("since", "since_ms", "since_s")

NAMES = (
    *(*TIME_NAMES, *DATE_NAMES, *SINCE_NAMES),
    *("period_key", "execution_id", "job_id", "job_name", "attempt"),
)
"""All placeholder names, except secrets and parameters."""

PARAM = "param."
"""The prefix of parameter placeholders."""

PARAM_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,63}")

SECRET = "secret."  # noqa: S105  # of a placeholder
"""The prefix of secret placeholders."""

Values: TypeAlias = Mapping[str, str]
"""The value of each placeholder by name, including each ``secret.NAME`` that is used."""

_MAX_CACHED = 4_096
"""Longer templates would let a few thousand requests fill the memory."""

_OPEN = "{{"
_TOKEN = re.compile(r"\{\{\{\{|\{\{([^{}]*)\}\}|\{\{")
_SECRET_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,99}")
SECRET_REFERENCE = re.compile(rf"\{{\{{\s*secret\.({_SECRET_NAME.pattern})\s*\}}\}}")
"""Matches a secret's placeholder, and captures the name."""
_DATE_OR_PARAM = re.compile(
    rf"(?:{'|'.join(DATE_NAMES)}) ?[+-] ?[0-9]{{1,4}}|param\.{PARAM_NAME.pattern}"
)
_BEFORE_PATH = re.compile(r"[^:/?#]*://[^/?#]*[/?#]")


class Template:
    """A string with placeholders, created by ``parse`` or ``parse_url``."""

    __slots__ = ("_encode", "_names", "_texts")

    def __init__(
        self,
        texts: tuple[str, ...],
        names: tuple[str, ...],
        encode: Callable[[str], str] | None = None,
    ) -> None:
        # texts[0] names[0] texts[1] names[1] ... texts[-1]
        self._texts = texts
        self._names = names
        self._encode = encode

    @classmethod
    def parse(cls, text: str) -> Template:
        """Parse a template; raises ``ValueError`` for an unknown or unclosed placeholder."""
        if _OPEN not in text:
            return cls((text,), ())
        return _parsed(text) if len(text) <= _MAX_CACHED else cls._parse(text)

    @classmethod
    def _parse(cls, text: str) -> Template:
        texts: list[str] = []
        names: list[str] = []
        literal, end = "", 0
        for token in _TOKEN.finditer(text):
            literal += text[end : token.start()]
            end = token.end()
            if token[1] is None:
                if token[0] == _OPEN:
                    raise ValueError(
                        "has a {{ without its }}; write {{{{ where a literal {{ is meant"
                    )
                literal += _OPEN
                continue
            if not _is_known(name := token[1].strip()):
                raise ValueError(_unknown_placeholder_message(name))
            texts.append(literal)
            names.append(name.replace(" ", ""))
            literal = ""
        texts.append(literal + text[end:])
        return cls(tuple(texts), tuple(names))

    @classmethod
    def parse_url(cls, text: str) -> Template:
        """Parse a URL template whose placeholder values will be percent-encoded.

        Raises ``ValueError`` for an invalid placeholder, or for a placeholder in the scheme, host
        or port, which could change the request's destination.
        """
        template = cls.parse(text)
        if not template._names:
            return template
        if error := find_origin_error(template._texts[0], template._names[0]):
            raise ValueError(error)
        return cls(template._texts, template._names, percent_encode)

    @property
    def is_constant(self) -> bool:
        """Whether the template has no placeholders."""
        return not self._names

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the template's placeholders."""
        return self._names

    @property
    def uses_only_secrets(self) -> bool:
        """Whether all placeholders are secrets."""
        return all(name.startswith(SECRET) for name in self._names)

    @property
    def secrets(self) -> tuple[str, ...]:
        """The names of the secrets that the template uses, without the ``secret.`` prefix."""
        return tuple(name.removeprefix(SECRET) for name in self._names if name.startswith(SECRET))

    def render(self, values: Values, encode: Callable[[str], str] | None = None) -> str:
        """Return the text with each placeholder replaced by its value.

        Values pass through ``encode``; by default only URL templates encode them. Raises
        ``KeyError`` if a value is missing.
        """
        texts = self._texts
        if not self._names:
            return texts[0]
        encode = encode or self._encode
        if encode is None and len(texts) == 2:
            return f"{texts[0]}{values[self._names[0]]}{texts[1]}"
        if encode is not None and len(texts) > 3:
            encode = cache(encode)  # A long value can be repeated.
        parts = [texts[0]]
        for name, text in zip(self._names, texts[1:], strict=True):
            value = values[name]
            parts.append(value if encode is None else encode(value))
            parts.append(text)
        return "".join(parts)


_parsed = lru_cache(4_096)(Template._parse)
"""Parses with a cache, because many jobs have the same header templates."""


class JsonTemplate:
    """A JSON value whose strings, but not object keys, may contain placeholders.

    It searches the value's text. Visiting 100,000 decoded values for each call would stop the node.
    """

    __slots__ = ("_texts", "templates")

    def __init__(self, text: str) -> None:
        """Parse compact JSON; raises ``ValueError`` for an unknown or unclosed placeholder."""
        # Without these escapes, each quote begins or ends a string. Only a string can have `{{`.
        plain = text.replace("\\\\", "__").replace('\\"', "__")
        # texts[0] templates[0] texts[1] templates[1] ... texts[-1]
        self._texts: list[str] = []
        self.templates: list[Template] = []
        copied = end = 0
        while (found := plain.find(_OPEN, end)) >= 0:
            start, end = plain.rfind('"', 0, found), plain.index('"', found) + 1
            if not plain.startswith(":", end):
                string = text[start:end]
                self.templates.append(
                    Template.parse(json.loads(string) if "\\" in string else string[1:-1])
                )
                self._texts.append(text[copied:start])
                copied = end
        self._texts.append(text[copied:])

    @classmethod
    def parse(cls, value: object) -> JsonTemplate:
        """Parse a JSON value; raises ``ValueError`` for an unknown or unclosed placeholder."""
        return cls(json_text(value))

    @property
    def is_constant(self) -> bool:
        """Whether the JSON value has no placeholders."""
        return all(template.is_constant for template in self.templates)

    def render(self, values: Values) -> str:
        """Return the JSON with placeholders replaced; raises ``KeyError`` for a missing value."""
        parts = [self._texts[0]]
        for template, text in zip(self.templates, self._texts[1:], strict=True):
            parts += json_text(template.render(values)), text
        return "".join(parts)


def find_templates(value: object) -> list[Template]:
    """Return the templates in a JSON value's strings; raises ``ValueError`` if one is invalid."""
    if isinstance(value, str):
        return [Template.parse(value)] if _OPEN in value else []
    return JsonTemplate.parse(value).templates if isinstance(value, (list, dict)) else []


def escape_placeholders(value: Json) -> Json:
    """Escape ``{{`` in a JSON value, so that it renders unchanged."""
    return _change_strings(value, lambda text: text.replace(_OPEN, _OPEN * 2))


def escape_unknown(value: Json) -> Json:
    """Escape each ``{{`` in a JSON value that begins no placeholder, so that it stays text."""

    def escape(token: re.Match[str]) -> str:
        is_valid = token[0] != _OPEN if token[1] is None else _is_known(token[1].strip())
        return token[0] if is_valid else _OPEN + token[0]

    return _change_strings(value, lambda text: _TOKEN.sub(escape, text))


def _change_strings(value: Json, change: Callable[[str], str]) -> Json:
    if isinstance(value, str):
        return change(value)
    if isinstance(value, list):
        return [_change_strings(item, change) for item in value]
    if isinstance(value, dict):
        return {key: _change_strings(item, change) for key, item in value.items()}
    return value


def _is_known(name: str) -> bool:
    is_secret = is_secret_name(name.removeprefix(SECRET), name)
    return is_secret or name in NAMES or _DATE_OR_PARAM.fullmatch(name) is not None


def is_secret_name(name: str, placeholder: str = SECRET) -> bool:
    """Whether a name is valid for a secret."""
    return placeholder.startswith(SECRET) and _SECRET_NAME.fullmatch(name) is not None


def find_origin_error(before: str, name: str) -> str | None:
    """Return an error if a placeholder that follows this start of a URL could change its origin."""
    if _BEFORE_PATH.match(before):
        return None
    return f"has {{{{ {name} }}}} before its path; scheme, host and port are fixed"


def percent_encode(value: str) -> str:
    """Escape a placeholder's value for the path or query of a URL."""
    return quote(value, safe="")


def _unknown_placeholder_message(name: str) -> str:
    if not name:
        return "has an empty placeholder {{ }}; write {{{{ where a literal {{ is meant"
    if name.startswith(SECRET):
        return (
            f"has {{{{ {name[:64]} }}}}, an invalid secret name; use a letter, then up to 99 "
            "letters, digits, _ and -"
        )
    if name.startswith(DATE_NAMES) and re.search("[+-]", name):
        return (
            f"has {{{{ {name[:64]} }}}}; the offset is a number of days up to 9999, "
            "as in {{ fire_date-1 }}"
        )
    if name.startswith(("param.", "params.")):
        return (
            f"has {{{{ {name[:64]} }}}}; write {{{{ param.NAME }}}}, where the name is a letter, "
            "then up to 63 letters, digits and _"
        )
    near = get_close_matches(name[:64].lower(), NAMES, n=1)
    hint = (
        f"did you mean {{{{ {near[0]} }}}}?"
        if near
        else f"valid placeholders are {', '.join(NAMES)}"
    )
    return f"has the unknown placeholder {{{{ {name[:64]} }}}}; {hint}"
