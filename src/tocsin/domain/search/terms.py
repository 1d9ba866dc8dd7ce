"""Search terms, their tolerance of typos, and the ranking of results."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

MAX_WORDS = 6
"""The maximum number of words in a query; further ones are ignored."""

TYPO_LENGTHS = range(4, 31)
"""The lengths of words that may contain a typo. Shorter ones would match almost anything."""

Pattern = tuple[str, ...]
"""A search pattern: literal parts, separated by exactly one arbitrary character."""


@dataclass(frozen=True, kw_only=True, slots=True)
class SearchHit:
    """A resource that a search can find."""

    kind: str
    namespace: str
    name: str
    """The resource's identifier in URLs: a name, an incident number or an execution id."""
    tags: tuple[str, ...] = ()
    detail: str = ""
    """A line that distinguishes the resource from others, such as its description."""


@dataclass(frozen=True)
class SearchTerm:
    """A word that must occur in the text or tags of a resource."""

    word: str
    fuzzy: bool = False

    @cached_property
    def typo_patterns(self) -> Sequence[Pattern]:
        """Patterns that match the search word with one typo, for use on names and tags only.

        A typo is one character that is missing, added, changed or swapped with the next.
        """
        word = self.word
        if not self.fuzzy or len(word) not in TYPO_LENGTHS or word.isdecimal():
            return ()
        found: list[Pattern] = []
        for at in range(len(word)):
            before, after = word[:at], word[at + 1 :]
            found.append((before + after,))
            if after:
                found.append((before + after[0] + word[at] + after[1:],))
            if before:
                found += [(before, after), (before, word[at:])]
        return tuple(dict.fromkeys(found))

    @cached_property
    def _typo_regex(self) -> re.Pattern[str]:
        return re.compile("|".join(".".join(map(re.escape, parts)) for parts in self.typo_patterns))

    def matches(self, hit: SearchHit) -> bool:
        """Whether the term occurs in a resource."""
        labels = "\n".join((hit.name, *hit.tags)).casefold()
        return self.word in hit.detail.casefold() or self.occurs_in(labels)

    def occurs_in(self, label: str) -> bool:
        """Whether the term occurs in a case-folded name or tag, with a typo if it is fuzzy."""
        return self.word in label or bool(self.typo_patterns and self._typo_regex.search(label))


def parse_terms(query: str, *, fuzzy: bool) -> Sequence[SearchTerm]:
    """Split a query into terms. A leading ``#`` is dropped, as in ``#7``."""
    words = dict.fromkeys(word.lstrip("#") for word in query.casefold().split())
    return [SearchTerm(word, fuzzy) for word in words if word][:MAX_WORDS]


def drop_kind_terms(kind: str, terms: Sequence[SearchTerm]) -> Sequence[SearchTerm]:
    """Drop the search terms that name the resource kind, such as ``channel`` in ``channel ops``."""
    return [term for term in terms if term.word not in (kind, f"{kind}s")]


def rank(hit: SearchHit, terms: Sequence[SearchTerm], namespace: str) -> tuple[object, ...]:
    """Return a search result's sort key; exact names come first, then the given namespace."""
    name = hit.name.casefold()
    needed = drop_kind_terms(hit.kind, terms)
    in_name = any(term.occurs_in(name) for term in terms) and all(
        term.occurs_in(name) for term in needed
    )
    words = [term.word for term in needed]
    return (words != [name], hit.namespace != namespace, not in_name, len(name), name, hit.kind)
