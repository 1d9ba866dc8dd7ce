"""The filter by which a rule or a silence selects jobs and monitors."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.policy.name_patterns import list_literals, matches_any, required_literal
from tocsin.domain.components.problem import owner_of_component


@dataclass(frozen=True, kw_only=True, slots=True)
class SubjectSelector:
    """A filter on jobs and monitors by kind, name and tag; all non-empty fields must match."""

    kinds: tuple[SubjectKind, ...] = ()
    names: tuple[str, ...] = ()
    """Names of jobs and monitors; ``*`` stands for any characters."""
    tags: tuple[str, ...] = ()
    """A job or monitor must have at least one of these tags."""
    _has_wildcards: bool = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        text = "".join(self.names)
        object.__setattr__(self, "_has_wildcards", any(char in text for char in "*?["))

    def matches(self, subject: Subject) -> bool:
        """Whether a subject matches this filter.

        A component that belongs to a job or monitor, such as ``backfill/load``, also matches if the
        filter's kinds and names select that job or monitor.
        """
        if self.tags and set(self.tags).isdisjoint(subject.tags):
            return False
        if self._accepts(subject.kind, subject.name):
            return True
        owner = owner_of_component(subject.name) if subject.kind is SubjectKind.COMPONENT else None
        return owner is not None and self._accepts(*owner)

    def _accepts(self, kind: SubjectKind, name: str) -> bool:
        if self.kinds and kind not in self.kinds:
            return False
        if self._has_wildcards:
            return matches_any(name, self.names)
        return not self.names or name in self.names

    def select(self, subjects: Iterable[Subject]) -> list[Subject]:
        """Return the matching subjects. Names without wildcards are looked up in a set."""
        if self.names and not self._has_wildcards:
            exact, component = set(self.names), SubjectKind.COMPONENT
            subjects = (item for item in subjects if item.name in exact or item.kind is component)
        return [subject for subject in subjects if self.matches(subject)]


def follow_rename(
    scope: SubjectSelector, kind: SubjectKind, former: str, name: str, namesakes: Collection[str]
) -> SubjectSelector:
    """Return a filter that selects a renamed job or monitor as before, and nothing else anew.

    ``namesakes`` are those of its two names that a subject of the other kind has.
    """
    kinds = set(scope.kinds or SubjectKind)
    others = namesakes if kinds - {kind, SubjectKind.COMPONENT} else ()
    names = []
    for own in scope.names:
        if own == former and kind in kinds and (name not in others or name in scope.names):
            names += [former, name] if former in others else [name]
        elif owner_of_component(own) == (kind, former):
            names.append(own.removesuffix(former) + name)
        else:
            names.append(own)
    return replace(scope, names=tuple(dict.fromkeys(names)))


class SelectorIndex:
    """Finds a subject's filters without trying all patterns, of which a policy can have 200,000."""

    def __init__(self, selectors: Sequence[SubjectSelector]) -> None:
        self._selectors = selectors
        self._by_literal: dict[str, list[int]] = defaultdict(list)
        self._by_tag: dict[str | None, list[int]] = defaultdict(list)
        """The filters without names; under ``None``, those that have no tags either."""
        for position, selector in enumerate(selectors):
            for literal in set(map(required_literal, selector.names)):
                self._by_literal[literal].append(position)
            if not selector.names:
                for tag in selector.tags or [None]:
                    self._by_tag[tag].append(position)

    def find_matching(self, subject: Subject) -> list[int]:
        """Return the positions of the filters that a subject matches, in order."""
        if not self._selectors:
            return []
        candidates = {at for tag in (None, *subject.tags) for at in self._by_tag.get(tag, ())}
        if self._by_literal:
            # The name of a job's component, such as `backfill/load`, contains the job's name.
            # Looking up its substrings therefore also finds the filters that name the job.
            for literal in self._by_literal.keys() & list_literals(subject.name):
                candidates.update(self._by_literal[literal])
        return [at for at in sorted(candidates) if self._selectors[at].matches(subject)]
