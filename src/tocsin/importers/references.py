"""Placeholders for values that an imported file refers to but does not define.

Importers embed a placeholder in a string for each unresolved variable. ``targets.TargetBuilder``
later replaces each one with a Tocsin secret, or rejects the entry.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from tocsin.domain.secrets.credential_names import is_credential_name
from tocsin.importers.errors import Untranslatable

# Unicode reserves these noncharacters for a program's internal use.
PLACEHOLDER = re.compile("\ufdd0([^\ufdd0-\ufdd2]*)\ufdd1([^\ufdd0-\ufdd2]*)\ufdd2")
"""Matches a placeholder for an unresolved variable, capturing its name and its secret's name."""

COMPUTED = "\ufdd3"
"""Replaces a shell expansion that differs in each run but has no side effect, like ``$(date)``."""

NOT_A_SECRET = "-"  # noqa: S105
"""Used as a placeholder's secret name when the value must not be replaced with a secret."""

TEMPLATE_SYNTAX = re.compile(
    r"\$?\{\{-? ?([^{}\n]{1,200}?) ?-?\}\}|\$\{([A-Za-z_][^{}\n]{0,200})\}"
    r"|\$\(([A-Za-z_][^()\n]{0,200})\)|(?<![A-Za-z0-9$])\$([A-Z][A-Z0-9_]*)\b"
)
"""Matches variables that Helm, envsubst or a similar tool should have expanded before import."""

_SET_OPTION = re.compile(r"--set (?!NAME=)\S+=VALUE'?")
_SETTABLE = re.compile(r"""[\w./\[\]"-]+""")
_ABOUT_CREDENTIAL = re.compile(
    r"[_.-](?:arn|days|dir|endpoint|file|host|id|ip|name|path|port|timeout|ttl|ur[il])$"
)
"""Such a name describes a credential, and its value need not become a secret."""


def make_placeholder(name: str, secret: str = "") -> str:
    """Return the placeholder string for an unresolved variable.

    If the variable is known to be secret, ``secret`` names the Tocsin secret that will replace it.
    """
    return f"\ufdd0{name}\ufdd1{secret}\ufdd2"


def require_resolved(value: object, field: str) -> None:
    """Raise ``Untranslatable`` if a string contains a placeholder for an unresolved variable."""
    if isinstance(value, str) and (
        markers := dict.fromkeys(match[0] for match in PLACEHOLDER.finditer(value))
    ):
        raise Untranslatable(f"{field} depends on {', '.join(markers)}")


def encode_url_part(text: str, encode: Callable[[str], str]) -> str:
    """Percent-encode text, leaving placeholders for unresolved variables intact.

    Raises ``Untranslatable`` for unexpanded syntax such as ``${NAME}``, which encoding would hide.
    """

    def encode_part(part: str) -> str:
        if unexpanded := TEMPLATE_SYNTAX.search(part):
            raise Untranslatable(f"it would send {unexpanded[0]} as literal text")
        return encode(part)

    return transform_literal_text(text, encode_part)


def format_placeholders(text: str) -> str:
    """Replace each placeholder for an unresolved variable with the variable's name, for display."""
    return PLACEHOLDER.sub(r"\1", text).replace(COMPUTED, "…")


def excerpt(text: str, length: int = 60) -> str:
    """Return the start of a text for a message. Cutting it directly could split a placeholder."""
    return format_placeholders(text)[:length]


def explain_import_error(reason: str) -> str:
    """Format an import error, adding advice on how to set any unresolved variables it names."""
    names = _find_names(reason)
    if not names:
        return format_placeholders(reason)
    if not all(map(_SETTABLE.fullmatch, names)):
        return f"{format_placeholders(reason)}; import the output of 'terraform show -json' instead"
    options = (f"--set '{name}=VALUE'" if "[" in name else f"--set {name}=VALUE" for name in names)
    return f"{format_placeholders(reason)}; pass {' '.join(options)}"


def find_set_options(text: str) -> list[str]:
    """Return each ``--set`` that the reasons and comments in a text ask for, once."""
    return list(dict.fromkeys(_SET_OPTION.findall(text)))


@contextmanager
def naming_all_missing(values: Any) -> Iterator[None]:
    """If a block fails for an unresolved variable, also name the others in ``values``.

    Those that would become secrets are left out.
    """
    try:
        yield
    except Untranslatable as error:
        named = _find_names(str(error))
        others = [name for name in dict.fromkeys(_iter_missing(values)) if name not in named]
        if not named or not others:
            raise
        markers = ", ".join(map(make_placeholder, others))
        raise Untranslatable(f"{error}; also unknown: {markers}") from None


def _iter_missing(value: Any, field: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, part in value.items():
            yield from _iter_missing(part, str(key))
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _iter_missing(part, field)
    elif isinstance(value, str):
        for match in PLACEHOLDER.finditer(value):
            before = value[max(0, match.start() - 40) : match.start()]
            is_host = before.endswith("://") or (field == "url" and not before)
            hints = (match[1], field, *re.findall(r"[\w-]+", before)[-1:])
            is_secret = match[2] or any(map(looks_like_credential, hints))
            if is_host or match[2] == NOT_A_SECRET or not is_secret:
                yield from filter(is_settable, _find_names(match[0]))


def _find_names(text: str) -> dict[str, None]:
    """Return the names in a text's placeholders, of which each may hold several."""
    return dict.fromkeys(
        name for names, _ in PLACEHOLDER.findall(text) for name in names.split(", ")
    )


def is_settable(names: str) -> bool:
    """Return whether a text is a list of references whose values ``--set`` can give."""
    return all(map(_SETTABLE.fullmatch, names.split(", ")))


def transform_literal_text(text: str, encode: Callable[[str], str]) -> str:
    """Apply ``encode`` to a text, except to its placeholders for unresolved variables."""
    parts, position = [], 0
    for match in PLACEHOLDER.finditer(text):
        parts += [encode(text[position : match.start()]), match[0]]
        position = match.end()
    return "".join(parts) + encode(text[position:])


def looks_like_credential(name: str) -> bool:
    """Guess from the name of a variable, header or parameter whether it holds a credential."""
    return is_credential_name(name) and not _ABOUT_CREDENTIAL.search(name.lower())
