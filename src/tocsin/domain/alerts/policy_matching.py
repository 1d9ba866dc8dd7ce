"""How the many filters of a namespace's rules and silences are matched in steps.

Matching one subject against the largest policy takes seconds. Code that others wait for asks a
``MatchBudget`` first, and postpones the subjects that it refuses. They are matched in the
background, and the results are remembered.

Edits cannot postpone a subject again and again. The background finishes the version that it has
begun, and that result stands in, provisionally, for the filters that have been edited since.
"""

from collections import OrderedDict
from collections.abc import Mapping, Sequence
from threading import Lock
from typing import TypeAlias

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.selectors import SubjectSelector
from tocsin.domain.instant import MINUTE, Millis

SMALL_COST = 5_000
"""The steps of a policy that is always matched at once: about 250 patterns, or 0.5 ms."""

STEP_COST = 15_000
"""The steps that one transaction, or one turn in the background, spends on larger policies."""

SUBJECT_COST = 50
"""The steps that a subject takes in the background besides its filters."""

KEEP_PROVISIONAL: Millis = 2 * MINUTE
"""How long an unused result may stand in after edits. All postponed work is retried sooner."""

MAX_WAITING = 10_000
MAX_REMEMBERED = 2 * MAX_WAITING
"""Subjects per namespace. A result must stay until the work that has waited for it is retried."""

_Key: TypeAlias = tuple[SubjectKind, str, tuple[str, ...]]


class MatchMemory:
    """What a namespace's subjects have matched, kept across edits. Threads may share it."""

    def __init__(self) -> None:
        self.selectors: list[SubjectSelector] = []
        """Current and former filters. The position of each is its bit in a result."""
        self.results: OrderedDict[_Key, tuple[int, int]] = OrderedDict()
        """The filters that each subject was tried against, and those that it matched."""
        self.lock = Lock()
        self._positions: dict[SubjectSelector, int] = {}

    def register(self, selector: SubjectSelector) -> int:
        """Return a filter's position."""
        with self.lock:
            position = self._positions.setdefault(selector, len(self.selectors))
            if position == len(self.selectors):
                self.selectors.append(selector)
            return position


class _Backlog:
    """A namespace's postponed subjects, and what the background has found for them."""

    def __init__(self) -> None:
        self.current: OrderedDict[str, Subject] = OrderedDict()
        """The subjects that are being matched against ``version``, by id."""
        self.version: Selectors | None = None
        self.next: OrderedDict[str, Subject] = OrderedDict()
        """The subjects that follow, with the version that is the latest by then."""
        self.results: dict[_Key, tuple[int, Mapping[str, int]]] = {}
        """The filters that each subject matched, and their positions by document name."""
        self.used: set[_Key] = set()
        """The results that were found or needed since ``expired_at``."""
        self.expired_at: Millis = 0
        self.lock = Lock()


class Selectors:
    """The filters of one version of a namespace's rules and silences.

    ``names`` identifies the document of each filter across edits.
    """

    def __init__(
        self,
        selectors: Sequence[SubjectSelector],
        names: Sequence[str],
        previous: "Selectors | None" = None,
    ) -> None:
        self._selectors = selectors
        self._names = names
        self.is_small = sum(selector.cost for selector in selectors) <= SMALL_COST
        # Former filters take memory, so they are dropped once they are the majority.
        self._memory: MatchMemory = (
            previous._memory
            if previous and len(previous._memory.selectors) <= 2 * len(selectors)
            else MatchMemory()
        )
        self._backlog: _Backlog = (
            previous._backlog if previous and not self.is_small else _Backlog()
        )
        positions = [] if self.is_small else [self._memory.register(s) for s in selectors]
        self._positions = dict(zip(names, positions, strict=False))
        self._bits = [1 << position for position in positions]
        self._all = sum(set(self._bits))

    def find_matching(self, subject: Subject) -> list[int]:
        """Return the indexes of the filters that a subject matches, however long that takes.

        With a provisional result, a filter that has yet to be tried counts as its document did.
        """
        if self.is_small:
            return [at for at, selector in enumerate(self._selectors) if selector.matches(subject)]
        provisional = self._backlog.results.get(_key(subject))
        untried, matched, _ = self._match(subject, None if provisional is None else 0)
        if provisional is None or not untried:
            return [at for at, bit in enumerate(self._bits) if matched & bit] if matched else []
        before, positions = provisional
        names = {name for name, position in positions.items() if before >> position & 1}
        return [
            at
            for at, bit in enumerate(self._bits)
            if matched & bit or (untried & bit and self._names[at] in names)
        ]

    def try_match(self, subject: Subject, steps: int) -> tuple[bool, int]:
        """Match a subject, or else let it wait. Return whether it is done, and the steps left."""
        if self.is_small:
            return True, steps
        untried, _, left = self._match(subject, steps)
        backlog = self._backlog
        with backlog.lock:
            has_room = len(backlog.current) + len(backlog.next) < MAX_WAITING
            if untried and has_room and subject.id not in backlog.current:
                backlog.next[subject.id] = subject
        return not untried, left

    def keep_provisional(self, subject: Subject) -> bool:
        """Whether a subject has a result from before the latest edits; if so, keep it longer."""
        backlog, key = self._backlog, _key(subject)
        with backlog.lock:
            if is_known := key in backlog.results:
                backlog.used.add(key)
            return is_known

    def expire_provisional(self, now: Millis) -> None:
        """Forget the results that no postponed work has needed for a while."""
        backlog = self._backlog
        with backlog.lock:
            if abs(now - backlog.expired_at) >= KEEP_PROVISIONAL:
                backlog.results = {key: backlog.results[key] for key in backlog.used}
                backlog.used, backlog.expired_at = set(), now

    def is_waiting(self, subject_id: str) -> bool:
        """Whether a subject has no result until the background has matched it."""
        backlog = self._backlog
        subject = backlog.current.get(subject_id) or backlog.next.get(subject_id)
        return subject is not None and _key(subject) not in backlog.results

    @property
    def has_backlog(self) -> bool:
        """Whether the background has subjects to match."""
        return bool(self._backlog.current or self._backlog.next)

    def match_backlog(self) -> bool:
        """Take one turn in the background; return whether it has finished with a version."""
        backlog, left = self._backlog, STEP_COST
        with backlog.lock:
            if backlog.version is None:
                backlog.version, backlog.current, backlog.next = self, backlog.next, OrderedDict()
        version = backlog.version
        while left > 0 and backlog.current:
            subject = next(iter(backlog.current.values()))
            untried, matched, left = version._match(subject, left - SUBJECT_COST)
            if not untried:
                with backlog.lock:
                    del backlog.current[subject.id]
                    backlog.results[_key(subject)] = matched, version._positions
                    backlog.used.add(_key(subject))
        if not backlog.current:
            backlog.version = None
        return backlog.version is None

    def _match(self, subject: Subject, steps: int | None) -> tuple[int, int, int]:
        """Try filters while steps are left. Return the untried, the matched, and the steps."""
        memory, key = self._memory, _key(subject)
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
        return untried, matched, left


def _key(subject: Subject) -> _Key:
    return subject.kind, subject.name, tuple(subject.tags)


class MatchBudget:
    """Limits the time that one transaction or step spends on matching."""

    def __init__(self) -> None:
        self._left = STEP_COST
        self.provisional: set[Selectors] = set()
        """The filters for which a subject was admitted with a provisional result."""

    def admits(self, selectors: Selectors, subject: Subject) -> bool:
        """Whether a subject's rule and silences can be found now. If not, they soon can."""
        is_done, self._left = selectors.try_match(subject, self._left)
        if is_done or not selectors.keep_provisional(subject):
            return is_done
        self.provisional.add(selectors)
        return True
