"""Masking the values of secrets in text."""

import re
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache
from string import hexdigits
from typing import Any

from tocsin.domain.secrets.encodings import encoded_forms

MASK = "[secret]"

_MIN_PREFIX = 4
"""Minimum length of a truncated secret that is masked."""

_MIN_PART = 7
"""Minimum length of a secret's part that is masked in a URL; shorter ones match by chance."""

_SWALLOWED = range(1, 5)
"""How many characters of a secret can belong to a code, as in ``%2541``."""

_SLOW_SIZE = 4_096
"""Characters of secrets whose forms take up to 15 ms to derive."""

_SLOW_SEARCH = 32_768
"""Likewise, secrets times characters of text, if each character is a match."""

_MAX_CACHED = 16 << 20
"""The characters of the forms that are kept, because many runs use the same secrets."""

_ENTRY_SIZE = 2_048
"""What the objects of one secret add to that."""


class _Forms:
    """The spellings of one secret."""

    def __init__(self, value: str) -> None:
        self.exact = encoded_forms(value) - {""}
        self.shortest, self.longest = min(map(len, self.exact)), max(map(len, self.exact))
        self.starts = {form[:_MIN_PREFIX] for form in self.exact if len(form) > _MIN_PREFIX}
        self.folded = set(map(_fold, self.exact))
        self.in_urls = set(_list_decoded_forms(value))
        # A stray percent sign can form a code with the first digits of a value.
        self.tails = {
            form[size:]
            for form in self.in_urls
            for size in _SWALLOWED
            if size < len(form) and not form[:size].strip(hexdigits)
        }
        self.size = _ENTRY_SIZE + sum(
            len(form) for forms in (self.exact, self.folded, self.tails) for form in forms
        )


class _FormCache:
    """Keeps the forms that were derived last."""

    def __init__(self) -> None:
        self._forms: dict[str, _Forms] = {}
        self._size = 0
        self._lock = threading.Lock()

    def get(self, value: str) -> _Forms:
        if (forms := self._forms.get(value)) is not None:
            return forms
        forms = _Forms(value)
        with self._lock:
            if self._forms.setdefault(value, forms) is forms:
                self._size += forms.size
            while self._size > _MAX_CACHED:
                self._size -= self._forms.pop(next(iter(self._forms))).size
        return forms


_cache = _FormCache()


class Mask:
    """Masks secrets in text, including their common encodings."""

    def __init__(
        self, values: Collection[str], names: Mapping[str, str] | None = None, *, shown: str = MASK
    ) -> None:
        """Creating a mask is cheap. ``names`` has the names of stored secrets, by value."""
        self.values = values
        self.names = names or {}
        self._shown = shown
        self._secrets = set(values) - {""}
        self._size = sum(map(len, self._secrets))
        self._has_spaces = any(" " in value for value in self._secrets)

    def is_slow(self, length: int) -> bool:
        """Whether masking so many characters could hold up the node. That needs a thread."""
        return self._size > _SLOW_SIZE or len(self._secrets) * length > _SLOW_SEARCH

    def _list_forms(self) -> list[_Forms]:
        return [_cache.get(value) for value in self._secrets]

    def _find_secrets(self, secrets: list[_Forms], text: str) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each secret, in no order."""
        folded = _fold(text)
        for secret in secrets:
            yield from _find_all(secret.folded, folded)
        # Any other spelling in a URL has a byte of the value encoded, or a plus for its space.
        if "%" not in folded and not (self._has_spaces and "+" in folded):
            return
        decoded, starts = _decode_url(folded), list[int]()
        for secret in secrets:
            whole, tails = (
                list(_find_all(forms, decoded)) for forms in (secret.in_urls, secret.tails)
            )
            if (whole or tails) and not starts:
                starts = _list_starts(folded)
            yield from ((starts[first], starts[last]) for first, last in whole)
            for first, last in tails:
                before, end = starts[max(0, first - 1)], starts[last]
                for start in (starts[first] - size for size in _SWALLOWED):
                    if start > before and _decode_url(folded[start:end]) in secret.in_urls:
                        yield start, end

    def __call__(self, text: str, *, truncated: bool = False) -> str:
        """Mask the secrets, including a partial one at the end of ``truncated`` text."""
        if not text or not self._secrets:
            return text
        return self._mask(self._list_forms(), text, truncated=truncated)

    def _mask(self, secrets: list[_Forms], text: str, *, truncated: bool = False) -> str:
        masked = text
        is_long_enough = any(len(text) >= secret.shortest for secret in secrets)
        if is_long_enough and (spans := sorted(self._find_secrets(secrets, text))):
            parts: list[str] = []
            copied = 0
            for start, stop in spans:
                if start >= copied:
                    parts += text[copied:start], self._shown
                copied = max(copied, stop)
            masked = "".join(parts) + text[copied:]
        if truncated:
            ends = ((secret.starts, masked[-secret.longest :]) for secret in secrets)
            if not any(start in end for starts, end in ends for start in starts):
                return masked
            if (size := self._partial_length(secrets, masked)) >= _MIN_PREFIX:
                return masked[:-size] + self._shown
        return masked

    def name_secret(self, text: str) -> str | None:
        """Return the name of a secret in a text, which may be empty; ``None`` if it has none."""
        for value in sorted(self._secrets, key=lambda value: self.names.get(value) or "~"):
            if any(self._find_secrets([_cache.get(value)], text)):
                return self.names.get(value, "")
        return None

    def mask_json(self, value: Any) -> Any:
        """Mask secrets and replace lone surrogates in the strings of a JSON value."""
        # The shared cache may not hold all forms.
        return self._mask_strings(value, cache(self._list_forms))

    def _mask_strings(self, value: Any, list_forms: Callable[[], list[_Forms]]) -> Any:
        # A recursive closure would be a cycle, which every run leaves to the garbage collector.
        if isinstance(value, dict):
            return {name: self._mask_strings(item, list_forms) for name, item in value.items()}
        if isinstance(value, list):
            return [self._mask_strings(item, list_forms) for item in value]
        if isinstance(value, str):
            return self._mask(list_forms(), value).encode(errors="replace").decode()
        return value

    def partial_secret_length(self, text: str) -> int:
        """Return how many characters at the end of ``text`` could be the start of a secret."""
        return self._partial_length(self._list_forms(), text)

    def _partial_length(self, secrets: list[_Forms], text: str) -> int:
        longest = 0
        for form in (form for secret in secrets for form in secret.exact):
            at = text.find(form[0], max(0, len(text) - len(form) + 1))
            while at >= 0 and not form.startswith(text[at:]):
                at = text.find(form[0], at + 1)
            if at >= 0:
                longest = max(longest, len(text) - at)
        return longest


_ENCODED = re.compile("%(?:25)*([0-9a-f]{2})")
_OPEN_CODE = re.compile(r"%(?:25){0,8}[0-9a-f]?\Z")


def _fold(text: str) -> str:
    """Return a text of the same length in lower case."""
    if text.isascii():
        return text.lower()
    return text.translate(
        {ord(character): character.upper().casefold()[0] for character in set(text)}
    )


def _decode_url(folded: str) -> str:
    """Replace each byte that is URL-encoded, once or more often, with its character in Latin-1."""
    parts = _ENCODED.split(folded)
    parts[1::2] = bytes.fromhex("".join(parts[1::2])).decode("latin-1")
    return _fold("".join(parts)).replace("+", " ")


def _list_decoded_forms(value: str) -> Iterator[str]:
    """Yield what ``_decode_url`` makes of a value, whose end may form a code with what follows."""
    spelled = _fold(value.encode().decode("latin-1"))
    closed = _OPEN_CODE.sub("", spelled)
    for form in {spelled, closed if len(closed) >= _MIN_PART else spelled}:
        yield from (form.replace("+", " "), _decode_url(form))


def _list_starts(folded: str) -> list[int]:
    """Return where each character of ``_decode_url`` begins in its input, and the input's end."""
    starts: list[int] = []
    end = 0
    for code in _ENCODED.finditer(folded):
        starts += range(end, code.start() + 1)
        end = code.end()
    return [*starts, *range(end, len(folded) + 1)]


def _find_all(forms: Iterable[str], text: str) -> Iterator[tuple[int, int]]:
    """Search without a regular expression, which would take seconds to compile for long secrets."""
    for form in forms:
        if form not in text:  # Faster than ``find``, and the usual case.
            continue
        end = 0
        while (start := text.find(form, end)) >= 0:
            end = start + len(form)
            yield start, end
