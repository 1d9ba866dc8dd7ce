"""Redaction of likely secrets in JSON values and URLs, for the audit log, plans and previews."""

import re
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import unquote_plus

from tocsin.domain.secrets.credential_names import is_credential_name
from tocsin.domain.secrets.credential_patterns import mask_credentials

MASK = "********"

_PLACEHOLDER = re.compile(r"(?:(?:Bearer|Basic|Token) )?\{\{ ?[a-z_]+(?:\.[A-Za-z0-9_.-]+)? ?\}\}")
_QUERY = re.compile(r"(?<=[?&;])([^=&;#]*)(?:=([^&;#]*))?")
_WORD = re.compile(r"(?<![^/?&;=#])[^/?&;=#{}]{8,}(?![^/?&;=#])")
"""Matches a path segment, or the name or value of a query parameter."""
_MIXED_ALPHANUMERIC = re.compile(r"[A-Za-z][0-9]+[A-Za-z]|[0-9][A-Za-z]+[0-9]")
"""Interleaved letters and digits, which are common in random tokens but rare in names."""
SENSITIVE_URL = re.compile(f"%|{_MIXED_ALPHANUMERIC.pattern}")
"""Matches URLs that may contain a token. In others, only sensitive parameters are masked."""
_SEPARATORS = re.compile(r"[-_.:~+,@!]|%[0-9A-Fa-f]{2}")


def mask_sensitive(value: Any, name: str = "") -> Any:
    """Mask the members of a JSON value that have sensitive names, and credentials in text."""
    if isinstance(value, dict):
        return {key: mask_sensitive(item, key) for key, item in value.items()}
    if isinstance(value, list):
        return [mask_sensitive(item, name) for item in value]
    if value not in (None, "") and not isinstance(value, bool) and is_credential_name(name):
        return value if isinstance(value, str) and _PLACEHOLDER.fullmatch(value) else MASK
    return mask_credentials(value) if isinstance(value, str) else value


def mask_arguments(arguments: Sequence[str]) -> list[str]:
    """Mask the credentials among a command's arguments."""
    pairs = zip(["", *arguments], arguments, strict=False)
    return [_mask_argument(f"{before} ", argument) for before, argument in pairs]


def mask_variables(variables: Mapping[str, str]) -> dict[str, str]:
    """Mask the credentials among a command's variables."""
    return {
        name: _mask_argument(f"{name}=", mask_sensitive(value, name))
        for name, value in variables.items()
    }


def _mask_argument(prefix: str, value: str) -> str:
    """Mask credentials in a command argument, or all of it after a flag like ``--password``."""
    masked = mask_credentials(value)
    is_marked = mask_credentials(prefix + masked) != mask_credentials(prefix) + masked
    return MASK if is_marked else masked


def mask_parameters(url: str) -> str:
    """Mask the query parameters of a URL that have sensitive names."""
    return _QUERY.sub(_masked_parameter, url)


def masked_url(url: str) -> str:
    """Mask sensitive query parameters and the random-looking parts of a URL."""
    scheme, slashes, rest = url.partition("://")
    host, slash, path = rest.partition("/")
    if not slash:
        host, slash, path = rest.partition("?")
    masked = mask_parameters(f"{slash}{path}")
    return f"{scheme}{slashes}{host}{_WORD.sub(_mask_if_random, masked)}"


def url_for_display(url: str) -> str:
    """Return a URL without its query, and with the random-looking parts of its path masked."""
    return masked_url(url.partition("?")[0])


def _masked_parameter(match: re.Match[str]) -> str:
    if match[2] is None:
        return match[0]
    return f"{match[1]}={mask_sensitive(match[2], unquote_plus(match[1]))}"


def _mask_if_random(match: re.Match[str]) -> str:
    word = match[0]
    is_id = len(word) >= 32 and _MIXED_ALPHANUMERIC.search(word) is not None
    parts = _SEPARATORS.split(word)
    if is_id or any(len(part) >= 8 and _MIXED_ALPHANUMERIC.search(part) for part in parts):
        return MASK
    return word
