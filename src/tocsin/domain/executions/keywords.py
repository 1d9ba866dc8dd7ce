"""Success and failure keywords: case-sensitive text that decides whether a run succeeded."""

from collections.abc import Iterable, Mapping
from typing import Any

from tocsin.domain.executions.keyword_matching import encode_keyword, find_keyword
from tocsin.domain.value import Value

SLOW_SEARCH = 5_000_000
"""The largest search that needs no thread, which takes up to 20 ms.

The size of a search is the bytes of the text times the number of encoded forms of the keywords.
"""


def is_slow_search(keywords: Iterable[str], size: int) -> bool:
    """Whether searching so many bytes could hold up the node. Such a search needs a thread."""
    return sum(len(encode_keyword(keyword)) for keyword in keywords) * size > SLOW_SEARCH


def describe_mismatch(searched: str, failure_keyword: str | None) -> str:
    """Say why keywords fail a run; ``searched`` names the text, such as ``output``."""
    found = "no success keyword" if failure_keyword is None else f'"{failure_keyword}"'
    return f"the {searched} contains {found}"


class KeywordSearch(Value, frozen=True, kw_only=True):
    """What has been found so far in text that arrives in chunks."""

    failure: str | None = None
    success: bool = False
    offset: int = 0
    """The position after the last byte that was searched."""
    partial: str = ""
    """The end of the searched text, in hexadecimal, if a keyword may continue in the next chunk.

    It is always the beginning of a keyword, so storing it reveals no secret from the text.
    """


class Keywords(Value, frozen=True, kw_only=True):
    """The keywords of a job. A failure keyword wins over a success keyword."""

    success: tuple[str, ...] = ()
    failure: tuple[str, ...] = ()

    def are_slow_to_find(self, size: int) -> bool:
        """Whether searching ``size`` bytes for these keywords is slow enough to need a thread."""
        return is_slow_search(self.success + self.failure, size)

    def check(self, data: bytes, searched: str) -> str | None:
        """Return why a whole text fails the run, or ``None``."""
        return self.error(self.search(KeywordSearch(), data, 0), searched)

    def search(self, before: KeywordSearch, data: bytes, offset: int | None) -> KeywordSearch:
        """Search a chunk that starts at ``offset``, by default after the last one.

        Bytes that were searched before are skipped. If bytes are missing before the chunk, no
        keyword is matched across the gap.
        """
        start = before.offset if offset is None else offset
        if start + len(data) <= before.offset:
            return before
        text = data
        if start <= before.offset:
            text = bytes.fromhex(before.partial) + data[before.offset - start :]
        return KeywordSearch(
            failure=before.failure or find_keyword(self.failure, text),
            success=before.success or find_keyword(self.success, text) is not None,
            offset=start + len(data),
            partial=self._unfinished_keyword(text).hex(),
        )

    def error(self, search: KeywordSearch, searched: str) -> str | None:
        """Return why a finished search fails the run, or ``None``."""
        if search.failure is None and (search.success or not self.success):
            return None
        return describe_mismatch(searched, search.failure)

    def _unfinished_keyword(self, text: bytes) -> bytes:
        """Return the longest suffix of a text that is the beginning of a keyword."""
        keywords = [
            form for keyword in self.success + self.failure for form in encode_keyword(keyword)
        ]
        longest = b""
        for keyword in keywords:
            at = text.find(keyword[:1], max(0, len(text) - len(keyword) + 1))
            while at >= 0 and not keyword.startswith(text[at:]):
                at = text.find(keyword[:1], at + 1)
            if at >= 0 and len(text) - at > len(longest):
                longest = text[at:]
        return longest


def keywords_from_json(target: Mapping[str, Any]) -> Keywords | None:
    """Read the keyword fields of a target; ``None`` if it has no keywords."""
    success, failure = target.get("success_keywords"), target.get("failure_keywords")
    if not (success or failure):
        return None
    return Keywords(success=tuple(success or ()), failure=tuple(failure or ()))


def keywords_to_json(keywords: Keywords) -> dict[str, list[str]]:
    """Encode keywords as fields of a target, without an empty list."""
    fields = {"success_keywords": keywords.success, "failure_keywords": keywords.failure}
    return {name: list(values) for name, values in fields.items() if values}
