"""Findings: one-sentence descriptions of the effects of a simulated job change."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from tocsin.domain.instant import Millis
from tocsin.domain.schedule.cron_description import join_with_and

FIRES = "{fires}"
"""The placeholder for the fire count in a finding's text."""

MAX_LISTED_JOBS = 3
"""Maximum job names in a sentence."""


class Kind(StrEnum):
    """The kind of effect that a simulated job change has, most important first."""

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
    """One result of a simulation, such as moved fire times, with the jobs that it affects."""

    kind: Kind
    jobs: Sequence[str]
    """The job names."""
    fires: int
    singular: str
    """The sentence that follows a single job's name; for a load spike, the whole sentence."""
    plural: str
    """The plural form of ``singular``."""
    by_change: bool = True
    """Whether the change causes this finding."""
    at: Millis | None = None
    """The time of the first occurrence, if there is one."""
    host: str | None = None
    """The host that receives a load spike."""

    def text(self, mark: Callable[[str], str] = str, plain: Callable[[str], str] = str) -> str:
        """Return the finding as a sentence; ``mark`` formats job names, ``plain`` other text."""
        message = (self.singular if len(self.jobs) == 1 else self.plural).replace(
            FIRES, format_fire_count(self.fires)
        )
        return (
            plain(message)
            if self.kind is Kind.CROWD
            else f"{format_job_names(self.jobs, mark)} {plain(message)}"
        )


def format_fire_count(number: int) -> str:
    """Format a count as ``1 run`` or ``2 runs``."""
    return f"{number:,} run{'' if number == 1 else 's'}"


def format_job_names(jobs: Sequence[str], mark: Callable[[str], str] = str) -> str:
    """Format names as ``a, b and 38 others``."""
    names = [mark(name) for name in jobs[:MAX_LISTED_JOBS]]
    rest = len(jobs) - len(names)
    if rest == 1:
        return join_with_and([*names, mark(jobs[-1])])
    return join_with_and([*names, f"{rest:,} others"] if rest else names)


MAX_FINDINGS_PER_KIND = 10
"""Further findings of a kind are merged into one summary."""

_SUMMARIES = {
    Kind.GONE: (f"is removed, with {FIRES}", f"are removed, with {FIRES}"),
    Kind.REMOVED: (f"loses {FIRES}", f"lose {FIRES}"),
    Kind.NEVER: ("ends in this time", "end in this time"),
    Kind.MOVED: (f"moves {FIRES}", f"move {FIRES}"),
    Kind.NEW: (f"is new, with {FIRES}", f"are new, with {FIRES}"),
    Kind.ADDED: (f"gains {FIRES}", f"gain {FIRES}"),
    Kind.CROWD: ("Another host gets a load spike", "Other hosts get load spikes"),
    Kind.CLOCKS: (
        "runs at times that the clocks skip or repeat",
        "run at times that the clocks skip or repeat",
    ),
    Kind.OVERLAP: ("may overlap its next run", "may overlap their next runs"),
}


def merge_findings(findings: Iterable[Finding]) -> Sequence[Finding]:
    """Merge duplicate findings and sort them; if a kind has too many, summarize the excess."""
    alike = _merge_by_key(
        findings, lambda finding: (finding.kind, finding.by_change, finding.singular)
    )
    alike.sort(key=lambda finding: (-len(finding.jobs), -finding.fires, finding.jobs[:1]))
    found: list[Finding] = []
    for by_change in (True, False):
        for kind in Kind:
            of_kind = [
                finding
                for finding in alike
                if finding.kind is kind and finding.by_change is by_change
            ]
            found += sorted(of_kind[:MAX_FINDINGS_PER_KIND], key=_finding_sort_key)
            singular, plural = _SUMMARIES[kind]
            rest = [
                replace(left, singular=singular, plural=plural, at=None, host=None)
                for left in of_kind[MAX_FINDINGS_PER_KIND:]
            ]
            found += _merge_by_key(rest, lambda _: None)
    return found


def _finding_sort_key(finding: Finding) -> tuple[float, Sequence[str]]:
    if finding.kind is Kind.CROWD:
        return -finding.fires, finding.jobs[:1]
    return finding.fires / len(finding.jobs), finding.jobs[:1]


def _merge_by_key(findings: Iterable[Finding], key: Callable[[Finding], object]) -> list[Finding]:
    groups: dict[object, list[Finding]] = defaultdict(list)
    for finding in findings:
        groups[key(finding)].append(finding)
    return [
        replace(
            group[0],
            jobs=list(dict.fromkeys(job for finding in group for job in finding.jobs)),
            fires=sum(finding.fires for finding in group),
            at=min((finding.at for finding in group if finding.at is not None), default=None),
        )
        if len(group) > 1
        else group[0]
        for group in groups.values()
    ]
