"""The filter by which a rule or a silence selects jobs and monitors."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.name_patterns import matches_any, pattern_cost
from tocsin.domain.components.problem import job_of_component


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
