"""References to secrets, ``{{ secret.NAME }}``, in the settings of a channel.

Any other ``{{`` is plain text here, because it may be part of a password.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from tocsin.domain.calls.placeholders import SECRET_REFERENCE
from tocsin.domain.errors import FieldProblem
from tocsin.domain.jobs.model import Json
from tocsin.services.secrets.cache import Vault

_ONLY_REFERENCE = re.compile(
    rf"\s*(?:(?i:basic|bearer|token|geniekey) )?{SECRET_REFERENCE.pattern}\s*"
)
_LOOKS_LIKE_REFERENCE = re.compile(r"\{\{\s*secrets?\.", re.IGNORECASE)
_WORD_START = re.compile(r"(?<![^\W_])(?!https?\b)[^\W_]{3}")


class FilledText(str):
    """A text with its secrets filled in. It keeps both apart, for a setting that escapes them."""

    __slots__ = ("secrets", "written")
    written: str
    secrets: Mapping[str, str]


@dataclass(frozen=True, slots=True, repr=False)
class ChannelSecrets:
    """A channel's settings as written, which may refer to secrets."""

    settings: Mapping[str, Json]

    def secret_refs(self) -> Iterator[tuple[str, str]]:
        """Yield the setting and the secret's name for each reference."""
        for field, value in self.settings.items():
            for text in _texts(value):
                for name in SECRET_REFERENCE.findall(text):
                    yield field, name

    @property
    def names(self) -> list[str]:
        """The names of the secrets, without duplicates."""
        return list(dict.fromkeys(name for _, name in self.secret_refs()))

    def find_malformed(self) -> list[FieldProblem]:
        """Return an error for each mistyped reference, which would be sent as text."""
        message = (
            "has an invalid reference; write {{ secret.NAME }}, where NAME is a letter followed by "
            "up to 99 letters, digits, _ or -"
        )
        return [
            FieldProblem(field=field, message=message, code="placeholder")
            for field, value in self.settings.items()
            if any(_LOOKS_LIKE_REFERENCE.search(SECRET_REFERENCE.sub("", t)) for t in _texts(value))
        ]

    def find_exposed(
        self, credentials: Collection[str], destinations: Collection[str]
    ) -> list[FieldProblem]:
        """Return an error for each stored credential whose destination comes from a secret.

        An editor could otherwise read the credential by setting the secret to their own server.
        """
        moving = {field for field, _ in self.secret_refs() if field in destinations}
        return [
            FieldProblem(
                field=field,
                message=f"must be given as {{{{ secret.NAME }}}} too, because {min(others)} uses a "
                "secret, and whoever changes that secret could redirect it",
                code="plain_secret",
            )
            for field in sorted(without_references(credentials, self.settings))
            if self.settings.get(field) and (others := moving - {field})
        ]

    def known_values(self, vault: Vault, namespace: str) -> dict[str, str]:
        """Return the last known value of each secret that has one, by name.

        Unlike a job's call, an alert uses a value of any age: it may be about the secret's source.
        """
        values = {name: vault.last_value(namespace, name) for name in self.names}
        return {name: value.strip() for name, value in values.items() if value is not None}

    def resolve(self, values: Mapping[str, str]) -> dict[str, Json]:
        """Return the settings with the given secrets filled in."""

        def fill(value: Json) -> Json:
            if isinstance(value, str) and SECRET_REFERENCE.search(value):
                text = FilledText(fill_secrets(value, values))
                text.written, text.secrets = value, values
                return text
            if isinstance(value, dict):
                return {key: fill(item) for key, item in value.items()}
            return list(map(fill, value)) if isinstance(value, list) else value

        return {field: fill(value) for field, value in self.settings.items()}

    def hide_values(
        self, problems: Sequence[FieldProblem], values: Mapping[str, str]
    ) -> list[FieldProblem]:
        """Reword the errors of resolved settings so that they quote no part of a secret.

        Errors of settings whose secret has no value yet are left out.
        """
        reworded, used = [], defaultdict(list)
        for field, name in self.secret_refs():
            used[field].append(name)
        for problem in problems:
            names = list(dict.fromkeys(used[problem.field]))
            if not names:
                reworded.append(problem)
            elif all(name in values for name in names):
                starts = _WORD_START.findall(" ".join(values[name] for name in names).lower())
                quotes = not set(starts).isdisjoint(_WORD_START.findall(problem.message.lower()))
                message = f"is not valid with the value of the secret {' and '.join(names)}"
                detail = "" if quotes else f": {problem.message}"
                reworded.append(replace(problem, message=message + detail))
        return reworded


def fill_secrets(text: str, values: Mapping[str, str]) -> str:
    """Replace the references to the given secrets with their values, without escaping."""
    return SECRET_REFERENCE.sub(lambda found: values.get(found[1], found[0]), text)


def as_written(text: str) -> tuple[str, Mapping[str, str]]:
    """Return a setting's text before its secrets were filled in, and their values."""
    return (text.written, text.secrets) if isinstance(text, FilledText) else (text, {})


def without_references(fields: Collection[str], settings: Mapping[str, Json]) -> set[str]:
    """Leave out the settings that hold only references, each at most after a word like Bearer."""
    return {
        field
        for field in fields
        if not (
            (texts := _texts(settings.get(field))) and all(map(_ONLY_REFERENCE.fullmatch, texts))
        )
    }


def _texts(value: Json) -> list[str]:
    items = list(value.values()) if isinstance(value, dict) else value
    return [
        item for item in (items if isinstance(items, list) else [items]) if isinstance(item, str)
    ]
