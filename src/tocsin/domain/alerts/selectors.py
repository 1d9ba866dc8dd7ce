"""The filters of rules and silences, and how a namespace's many filters are matched in steps.

Matching one subject against the largest policy takes seconds. Code that others wait for asks a
``MatchBudget`` first, and postpones the subjects that it refuses. They are matched in the
background, and the results are remembered.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from threading import Lock
from typing import TypeAlias

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.name_patterns import matches_any, pattern_cost
from tocsin.domain.components.problem import job_of_component

SMALL_COST = 5_000
"""The steps of a policy that is always matched at once: about 250 patterns, or 0.5 ms."""

STEP_COST = 15_000
"""The steps that one transaction, or one turn in the background, spends on larger policies."""

MAX_WAITING = 10_000
MAX_REMEMBERED = 2 * MAX_WAITING
"""Subjects per namespace. A result must stay until the work that has waited for it is retried."""

_Key: TypeAlias = tuple[SubjectKind, str, tuple[str, ...]]


@dataclass(frozen=True, kw_only=True, slots=True)
class SubjectSelector:
    """A filter on jobs and monitors by kind, name and tag; all non-empty fields must match."""

    kinds: tuple[SubjectKind, ...] = ()
    names: tuple[str, ...] = ()
    """Names of jobs and monitors; ``*`` stands for any characters."""
    tags: tuple[str, ...] = ()
    """A job or monitor must have at least one of these tags."""
    _pattern_cost: int = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "_pattern_cost", pattern_cost(self.names))

    @property
    def cost(self) -> int:
        """The most steps that ``matches`` takes, in the unit of ``pattern_cost``."""
        return 8 + len(self.tags) + (self._pattern_cost or len(self.names) // 4)

    def matches(self, subject: Subject) -> bool:
        """Whether a subject matches this filter. A backfill also does if its job does."""
        if self.tags and set(self.tags).isdisjoint(subject.tags):
            return False
        if self._accepts(subject.kind, subject.name):
            return True
        job = job_of_component(subject.name) if subject.kind is SubjectKind.COMPONENT else None
        return job is not None and self._accepts(SubjectKind.JOB, job)

    def _accepts(self, kind: SubjectKind, name: str) -> bool:
        if self.kinds and kind not in self.kinds:
            return False
        if self._pattern_cost:
            return matches_any(name, self.names)
        return not self.names or name in self.names

    def select(self, subjects: Iterable[Subject]) -> list[Subject]:
        """Return the matching jobs and monitors; fast even for many, and many exact names."""
        if self.names and not self._pattern_cost:
            exact, component = set(self.names), SubjectKind.COMPONENT
            subjects = (item for item in subjects if item.name in exact or item.kind is component)
        return [subject for subject in subjects if self.matches(subject)]


class MatchMemory:
    """What a namespace's subjects have matched, kept across edits. Threads may share it."""

    def __init__(self) -> None:
        self.selectors: list[SubjectSelector] = []
        """Current and former filters. The position of each is its bit in a result."""
        self.results: OrderedDict[_Key, tuple[int, int]] = OrderedDict()
        """The filters that each subject was tried against, and those that it matched."""
        self.waiting: OrderedDict[str, Subject] = OrderedDict()
        """The subjects to match in the background, by id."""
        self.lock = Lock()
        self._positions: dict[SubjectSelector, int] = {}

    def register(self, selector: SubjectSelector) -> int:
        """Return a filter's position."""
        with self.lock:
            position = self._positions.setdefault(selector, len(self.selectors))
            if position == len(self.selectors):
                self.selectors.append(selector)
            return position


class Selectors:
    """The filters of one version of a namespace's rules and silences."""

    def __init__(
        self, selectors: Sequence[SubjectSelector], previous: "Selectors | None" = None
    ) -> None:
        self._selectors = selectors
        self.is_small = sum(selector.cost for selector in selectors) <= SMALL_COST
        # Former filters take memory, so they are dropped once they are the majority.
        self._memory: MatchMemory = (
            previous._memory
            if previous and len(previous._memory.selectors) <= 2 * len(selectors)
            else MatchMemory()
        )
        self._bits = [] if self.is_small else [1 << self._memory.register(s) for s in selectors]
        self._all = sum(set(self._bits))

    def find_matching(self, subject: Subject) -> list[int]:
        """Return the indexes of the filters that a subject matches, however long that takes."""
        if self.is_small:
            return [at for at, selector in enumerate(self._selectors) if selector.matches(subject)]
        _, matched, _ = self._match(subject, None)
        return [at for at, bit in enumerate(self._bits) if matched & bit] if matched else []

    def try_match(self, subject: Subject, steps: int) -> tuple[bool, int]:
        """Match a subject, or else let it wait. Return whether it is done, and the steps left."""
        if self.is_small:
            return True, steps
        is_done, _, left = self._match(subject, steps)
        with self._memory.lock:
            waiting = self._memory.waiting
            if is_done:
                waiting.pop(subject.id, None)
            elif len(waiting) < MAX_WAITING:
                waiting[subject.id] = subject
        return is_done, left

    def is_waiting(self, subject_id: str) -> bool:
        """Whether a subject has yet to be matched in the background."""
        return subject_id in self._memory.waiting

    def next_waiting(self) -> Subject | None:
        """Return the subject that has waited longest."""
        with self._memory.lock:
            return None if self.is_small else next(iter(self._memory.waiting.values()), None)

    def _match(self, subject: Subject, steps: int | None) -> tuple[bool, int, int]:
        """Try filters while steps are left. Return whether all were, the matches, and the steps."""
        memory, key = self._memory, (subject.kind, subject.name, tuple(subject.tags))
        tried, matched = before = memory.results.get(key, (0, 0))
        left = steps or 0
        while (untried := self._all & ~tried) and (steps is None or left > 0):
            position = untried.bit_length() - 1
            selector = memory.selectors[position]
            tried |= 1 << position
            matched |= selector.matches(subject) << position
            left -= selector.cost
        if tried != before[0]:
            with memory.lock:
                memory.results[key] = tried, matched
                memory.results.move_to_end(key)
                if len(memory.results) > MAX_REMEMBERED:
                    memory.results.popitem(last=False)
        return not untried, matched, left


class MatchBudget:
    """Limits the time that one transaction or step spends on matching."""

    def __init__(self) -> None:
        self._left = STEP_COST

    def admits(self, selectors: Selectors, subject: Subject) -> bool:
        """Whether a subject's rule and silences can be found now. If not, they soon can."""
        is_done, self._left = selectors.try_match(subject, self._left)
        return is_done
