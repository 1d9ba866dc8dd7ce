"""The parents that a job names, and what one of its runs waits for."""

from collections.abc import Iterable, Mapping
from typing import Any

from msgspec import field

from tocsin.domain.alerts.incident import Awaited, SubjectKind
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.value import Json, Value

MAX_PARENTS = 20

MAX_CHAIN = 100
"""The most jobs in a row that a new link may join. Longer chains that are stored keep running."""

MAX_WAIT: Millis = 31 * DAY

ON_SUCCESS, ON_MISS = "succeeded", "missed"
"""The values of a monitor's ``on``."""


class Parent(Value, frozen=True, kw_only=True):
    """An entry of a job's ``after``. The store links it by id, and keeps the name up to date."""

    kind: SubjectKind = SubjectKind.JOB
    name: str
    standby: bool = False
    """Whether the job runs when this monitor misses a run, instead of when it succeeds."""

    def to_json(self) -> Json:
        """Encode a job as its name, and a monitor as an object."""
        if self.kind is SubjectKind.JOB:
            return self.name
        return {"monitor": self.name, "on": ON_MISS if self.standby else ON_SUCCESS}


def parent_from_json(data: str | Mapping[str, Any]) -> Parent:
    """Decode the output of ``Parent.to_json``."""
    if isinstance(data, str):
        return Parent(name=data)
    return Parent(kind=SubjectKind.MONITOR, name=data["monitor"], standby=data["on"] == ON_MISS)


class Need(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The result that one run needs from one parent."""

    kind: SubjectKind
    id: str
    name: str
    standby: bool = False
    period: Millis | None = None
    """The parent's scheduled time whose result counts."""
    since: Millis | None = None
    """If set, a result for this time or any later one counts too."""
    trigger_id: str = ""
    """The id of the triggered run that began the period, if parent and child both stem from it."""
    after: Millis | None = None
    """If set, any success that ended after this instant counts too."""
    met: bool = False
    blocked: bool = False
    """Whether the parent's period is neither done nor in progress."""

    def same_period(self, other: Need) -> bool:
        """Whether two needs of one parent ask for the same result."""
        return (self.period, self.since) == (other.period, other.since)

    def accepts(self, period: Millis) -> bool:
        """Whether the parent's result for a period counts."""
        return period == self.period or (self.since is not None and period >= self.since)


def as_awaited(needs: Iterable[Need]) -> tuple[Awaited, ...]:
    """Return the parents that a sentence about some needs names."""
    return tuple(Awaited(need.kind, need.id, need.name) for need in needs)


class ParentWait(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A run's wait for its parents. It stays with the execution as a record."""

    since: Millis
    until: Millis = 0
    """When the run is skipped, or a standby starts; 0 until its parents are first checked."""
    needs: tuple[Need, ...] = ()
    causes: tuple[str, ...] = ()
    """Once the run is skipped: the ids of its unmet parents, then of what those waited for."""
    blocked_at: Millis | None = None
    """Since when at least one need has been blocked; ``None`` if none is."""

    @property
    def blockers(self) -> list[Need]:
        """The needs that stay unmet unless somebody acts."""
        return [need for need in self.needs if need.blocked]

    @property
    def unmet(self) -> list[Need]:
        """The needs that keep the run waiting."""
        return [need for need in self.needs if not need.met]


class Offer(Value, frozen=True, kw_only=True, omit_defaults=True):
    """What a run can take from one run that it follows: a parent's, or the failed one."""

    parent_id: str = ""
    values: dict[str, str] = field(default_factory=dict)
    """The outputs and parameters of that run, as far as the following job inherits them."""
    empty_outputs: tuple[str, ...] = ()
    """Those of the values that are empty because an output was, and not by somebody's choice."""
    runners: tuple[str, ...] = ()
    """The hosts on which it ran, if the following job has ``same_runner``."""
    labels: tuple[str, ...] = ()
    """Labels that those hosts had, which is all that is known of one that has been removed."""
