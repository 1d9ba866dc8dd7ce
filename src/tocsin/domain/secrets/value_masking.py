"""Masking the values of secrets in text."""

import re
from collections.abc import Collection, Iterable, Iterator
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

_MAX_COMPARED = 100
"""Forms up to which it pays to compare each with the others."""


class Mask:
    """Masks secrets in text, including their common encodings."""

    def __init__(self, values: Collection[str]) -> None:
        self.values = values
        forms = {form for value in set(values) for form in encoded_forms(value) if form}
        self._forms = sorted(forms, key=len, reverse=True)
        self._shortest = len(self._forms[-1]) if forms else 0
        self._folded = sorted(set(map(_fold, forms)), key=len)
        self._low = self._folded
        if len(self._folded) <= _MAX_COMPARED:
            # The quick check can skip forms that contain a shorter form.
            self._low = []
            for form in self._folded:
                if not any(one in form for one in self._low):
                    self._low.append(form)
        self._starts = {form[:_MIN_PREFIX] for form in forms if len(form) > _MIN_PREFIX}
        self._longest = max(map(len, forms), default=0)
        self._in_urls = {form for value in values if value for form in _list_decoded_forms(value)}
        # A stray percent sign can form a code with the first digits of a value.
        self._tails = {
            form[size:]
            for form in self._in_urls
            for size in _SWALLOWED
            if size < len(form) and not form[:size].strip(hexdigits)
        }
        self._has_spaces = any(" " in value for value in values)

    def _find_secrets(self, text: str) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each secret, in no order."""
        folded = _fold(text)
        for form in self._low:
            if form in folded:
                yield from _find_all(self._folded, folded)
                break
        # Any other spelling in a URL has a byte of the value encoded, or a plus for its space.
        if "%" in folded or (self._has_spaces and "+" in folded):
            decoded = _decode_url(folded)
            whole, tails = (list(_find_all(one, decoded)) for one in (self._in_urls, self._tails))
            starts = _list_starts(folded) if whole or tails else ()
            yield from ((starts[first], starts[last]) for first, last in whole)
            for first, last in tails:
                before, end = starts[max(0, first - 1)], starts[last]
                for start in (starts[first] - size for size in _SWALLOWED):
                    if start > before and _decode_url(folded[start:end]) in self._in_urls:
                        yield start, end

    def __call__(self, text: str, *, truncated: bool = False) -> str:
        """Mask the secrets, including a partial one at the end of ``truncated`` text."""
        if not self._forms:
            return text
        masked = text
        if len(text) >= self._shortest and (spans := sorted(self._find_secrets(text))):
            parts: list[str] = []
            copied = 0
            for start, stop in spans:
                if start >= copied:
                    parts += text[copied:start], MASK
                copied = max(copied, stop)
            masked = "".join(parts) + text[copied:]
        if truncated:
            end = masked[-self._longest :]
            if not any(start in end for start in self._starts):
                return masked
            if (size := self.partial_secret_length(masked)) >= _MIN_PREFIX:
                return masked[:-size] + MASK
        return masked

    def mask_json(self, value: Any) -> Any:
        """Mask secrets and replace lone surrogates in the strings of a JSON value."""
        if isinstance(value, dict):
            return {name: self.mask_json(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self.mask_json(item) for item in value]
        return self(value).encode(errors="replace").decode() if isinstance(value, str) else value

    def partial_secret_length(self, text: str) -> int:
        """Return how many characters at the end of ``text`` could be the start of a secret."""
        longest = 0
        for form in self._forms:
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
    return text.translate({ord(one): one.upper().casefold()[0] for one in set(text)})


def _decode_url(folded: str) -> str:
    """Replace each byte that is URL-encoded, once or more often, with its character in Latin-1."""
    parts = _ENCODED.split(folded)
    parts[1::2] = bytes.fromhex("".join(parts[1::2])).decode("latin-1")
    return _fold("".join(parts)).replace("+", " ")


def _list_decoded_forms(value: str) -> Iterator[str]:
    """Yield what ``_decode_url`` makes of a value, whose end may form a code with what follows."""
    spelled = _fold(value.encode().decode("latin-1"))
    closed = _OPEN_CODE.sub("", spelled)
    for one in {spelled, closed if len(closed) >= _MIN_PART else spelled}:
        yield from (one.replace("+", " "), _decode_url(one))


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
        end = 0
        while (start := text.find(form, end)) >= 0:
            end = start + len(form)
            yield start, end
