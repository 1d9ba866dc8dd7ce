"""The findings of a rehearsal, one sentence each."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from tocsin.domain.instant import Millis
from tocsin.domain.schedule.cron_words import joined

FIRES = "{fires}"
"""Stands in a predicate for the number of fires, which may be that of many jobs."""

NAMED = 3
"""So many jobs are named in a sentence, the others are counted."""


class Kind(StrEnum):
    """The kind of finding, most important first."""

    GONE = "gone"
    REMOVED = "removed"
    NEVER = "never"
    MOVED = "moved"
    NEW = "new"
    ADDED = "added"
    CROWD = "crowd"
    CLOCKS = "clocks"
    OVERLAP = "overlap"


@dataclass(frozen=True, kw_only=True, slots=True)
class Finding:
    """One effect on the fires of some jobs."""

    kind: Kind
    jobs: Sequence[str]
    """Their names."""
    fires: int
    one: str
    """What is said of one job, as it follows its name; of a crowd, the whole sentence."""
    many: str
    """The same of several jobs."""
    by_change: bool = True
    """Whether it comes with the change, and was not so before."""
    at: Millis | None = None
    """When it happens first, where that is one instant."""
    host: str | None = None
    """Whom a crowd meets."""

    def text(self, mark: Callable[[str], str] = str, plain: Callable[[str], str] = str) -> str:
        """The sentence, without a full stop.

        ``mark`` dresses the names of jobs in front of it, ``plain`` what is said of them.
        """
        said = (self.one if len(self.jobs) == 1 else self.many).replace(FIRES, fires(self.fires))
        return plain(said) if self.kind is Kind.CROWD else f"{named(self.jobs, mark)} {plain(said)}"


def fires(number: int) -> str:
    """A number of fires in words."""
    return f"{number:,} fire{'' if number == 1 else 's'}"


def named(jobs: Sequence[str], mark: Callable[[str], str] = str) -> str:
    """Some jobs by name: ``a, b and 38 others``."""
    names = [mark(name) for name in jobs[:NAMED]]
    rest = len(jobs) - len(names)
    if rest == 1:
        return joined([*names, mark(jobs[-1])])
    return joined([*names, f"{rest:,} others"] if rest else names)


TOLD = 10
"""So many findings of a kind are told as they are; what is left of the jobs becomes one more."""

_IN_SHORT = {
    Kind.GONE: (f"is gone, and with it {FIRES}", f"are gone, and with them {FIRES}"),
    Kind.REMOVED: (f"loses {FIRES}", f"lose {FIRES}"),
    Kind.NEVER: ("ends in this time", "end in this time"),
    Kind.MOVED: (f"moves {FIRES}", f"move {FIRES}"),
    Kind.NEW: (f"is new, with {FIRES}", f"are new, with {FIRES}"),
    Kind.ADDED: (f"gains {FIRES}", f"gain {FIRES}"),
    Kind.CROWD: ("Another host is met by a crowd", "Other hosts are met by crowds"),
    Kind.CLOCKS: (
        "fires at times that the clocks skip or repeat",
        "fire at times that the clocks skip or repeat",
    ),
    Kind.OVERLAP: ("may run into its next fire", "may run into their next fires"),
}


def merged(findings: Iterable[Finding]) -> Sequence[Finding]:
    """The findings in the order in which people want to know them, each thing said once.

    However many there are, few are left; each still has all of its jobs.
    """
    alike = _grouped(findings, lambda one: (one.kind, one.by_change, one.one))
    alike.sort(key=lambda one: (-len(one.jobs), -one.fires, one.jobs[:1]))
    found: list[Finding] = []
    for by_change in (True, False):
        for kind in Kind:
            of_kind = [one for one in alike if one.kind is kind and one.by_change is by_change]
            found += sorted(of_kind[:TOLD], key=_rarest_first)
            one, many = _IN_SHORT[kind]
            rest = [
                replace(left, one=one, many=many, at=None, host=None) for left in of_kind[TOLD:]
            ]
            found += _grouped(rest, lambda _: None)
    return found


def _rarest_first(finding: Finding) -> tuple[float, Sequence[str]]:
    """A job that fires seldom is missed sooner; of crowds the largest comes first."""
    if finding.kind is Kind.CROWD:
        return -finding.fires, finding.jobs[:1]
    return finding.fires / len(finding.jobs), finding.jobs[:1]


def _grouped(findings: Iterable[Finding], key: Callable[[Finding], object]) -> list[Finding]:
    """The findings with the same key as one, which is that of the first of them."""
    groups: dict[object, list[Finding]] = defaultdict(list)
    for one in findings:
        groups[key(one)].append(one)
    return [
        replace(
            group[0],
            jobs=list(dict.fromkeys(job for one in group for job in one.jobs)),
            fires=sum(one.fires for one in group),
            at=min((one.at for one in group if one.at is not None), default=None),
        )
        if len(group) > 1
        else group[0]
        for group in groups.values()
    ]
