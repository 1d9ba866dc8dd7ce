"""Masking the values of secrets in text."""

import re
from collections.abc import Collection
from typing import Any

from tocsin.domain.secrets.encodings import encoded_forms

MASK = "[secret]"

_MIN_PREFIX = 4
"""Minimum length of a truncated secret that is masked."""


_MAX_URL_VALUE = 512
"""Maximum length of a secret matched in every URL encoding; such patterns compile slowly."""


class Mask:
    """Masks secrets in text, including their common encodings."""

    def __init__(self, values: Collection[str]) -> None:
        self.values = values
        forms = {form for value in set(values) for form in encoded_forms(value) if form}
        self._forms = sorted(forms, key=len, reverse=True)
        self._shortest = len(self._forms[-1]) if forms else 0
        # The quick check can skip forms that contain a shorter form.
        low = sorted({form.lower() for form in forms}, key=len)
        self._low: list[str] = []
        for form in low:
            if not any(one in form for one in self._low):
                self._low.append(form)
        self._starts = {form[:_MIN_PREFIX] for form in forms if len(form) > _MIN_PREFIX}
        self._longest = max(map(len, forms), default=0)
        self._spaced = [value.lower().replace("+", " ") for value in values if " " in value]
        self._plain = all(value.isascii() for value in values)
        self._pattern: re.Pattern[str] | None = None

    def _may_contain_secret(self, text: str) -> bool:
        if len(text) < self._shortest:
            return False
        if not self._plain or (not text.isascii() and _FOLDED.search(text)):
            return True
        low = text.lower()
        for form in self._low:
            if form in low:
                return True
        # Any other spelling in a URL has a byte of the value encoded, or a plus for its space.
        if "%" in low and (codes := _ENCODED.findall(low)):
            used = "".join(self.values)
            if "%" in used or any(chr(int(code, 16)) in used for code in set(codes)):
                return True
        return any(one in low.replace("+", " ") for one in self._spaced)

    def __call__(self, text: str, *, truncated: bool = False) -> str:
        """Mask the secrets, including a partial one at the end of ``truncated`` text."""
        if not self._forms:
            return text
        masked = text
        if self._may_contain_secret(text):
            if self._pattern is None:
                spelled = [
                    _percent_encoding_pattern(v)
                    for v in self.values
                    if 0 < len(v) <= _MAX_URL_VALUE
                ]
                patterns = [*map(re.escape, self._forms), *spelled]
                self._pattern = re.compile("|".join(patterns), re.IGNORECASE)
            masked = self._pattern.sub(MASK, text)
        if truncated:
            end = masked[-self._longest :]
            if not any(start in end for start in self._starts):
                return masked
            for form in self._forms:
                for size in range(min(len(form) - 1, len(masked)), _MIN_PREFIX - 1, -1):
                    if masked.endswith(form[:size]):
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


_FOLDED = re.compile("[\u017f\u212a\u0130\u0131]")
"""Characters that case-fold to ASCII."""

_ENCODED = re.compile("%(?:25)*([0-9a-f]{2})")


def _percent_encoding_pattern(value: str) -> str:
    """Return a regular expression that matches a value, even if URL-encoded one or more times."""
    return "".join(
        (rf"(?:{re.escape(chr(byte))}|" if byte < 0x80 else "(?:")
        + (r"\+|" if byte == 0x20 else "")
        + rf"%(?:25)*{byte:02x})"
        for byte in value.encode()
    )
