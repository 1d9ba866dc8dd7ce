"""The ``--fail-on`` option, which makes ``tocsin rehearse`` fail if a change has given effects."""

from collections.abc import Sequence
from dataclasses import dataclass

from tocsin.cli.common.failure import CommandFailed, usage_error
from tocsin.cli.jobs.definition import split_commas
from tocsin.domain.rehearsal import BURST_THRESHOLD, Finding, Kind, Rehearsal

_KINDS = {
    "removed": {Kind.REMOVED, Kind.GONE},
    "moved": {Kind.MOVED},
    "added": {Kind.ADDED, Kind.NEW},
    "never": {Kind.NEVER},
    "clocks": {Kind.CLOCKS},
    "overlap": {Kind.OVERLAP},
    "crowd": {Kind.CROWD},
}


@dataclass(frozen=True, kw_only=True, slots=True)
class FailConditions:
    """The kinds of simulated effects, such as removed runs, that make ``tocsin rehearse`` fail."""

    names: Sequence[str]
    crowd: int | None = None
    """The N of ``crowd=N``: how many calls to one host in a minute make the command fail."""

    def check(self, rehearsal: Rehearsal) -> None:
        """Raise ``CommandFailed`` if the simulation found an effect that ``--fail-on`` names."""
        found = [
            name
            for name in self.names
            if any(self._matches_finding(name, finding) for finding in rehearsal.findings)
        ]
        if found:
            raise CommandFailed(f"the change has what --fail-on names: {', '.join(found)}")

    def _matches_finding(self, name: str, finding: Finding) -> bool:
        if not finding.by_change or finding.kind not in _KINDS[name]:
            return False
        return finding.kind is not Kind.CROWD or finding.fires >= (self.crowd or 0)


def read_fail_conditions(values: Sequence[str]) -> FailConditions:
    """Parse ``--fail-on`` values like ``removed,crowd=1000``; raise a usage error if invalid."""
    named, crowd = [], None
    for word in split_commas(values) or ():
        name, has_number, number = word.partition("=")
        if name not in _KINDS or (has_number and name != "crowd"):
            raise usage_error(f"--fail-on {word!r} is none of {', '.join(_KINDS)}=N")
        if name == "crowd":
            if has_number and not (number.isascii() and number.isdigit() and int(number)):
                raise usage_error(f"--fail-on {word!r}: write a number of calls, as crowd=1000")
            crowd = int(number) if has_number else BURST_THRESHOLD
        named.append(name)
    return FailConditions(names=list(dict.fromkeys(named)), crowd=crowd)
