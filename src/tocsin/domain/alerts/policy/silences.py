"""Silences: the times at which the alerts of selected subjects are suppressed."""

from dataclasses import dataclass, field

from tocsin.domain.alerts.incident import SEVERITY_RANK, Severity
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.instant import FOREVER, Millis
from tocsin.domain.schedule import Schedule


@dataclass(frozen=True, kw_only=True, slots=True)
class Silence:
    """A period in which alerts are suppressed, such as quiet hours or maintenance."""

    name: str
    scope: SubjectSelector = field(default_factory=SubjectSelector)
    starts_at: Millis | None = None
    ends_at: Millis | None = None
    recurring: Schedule | None = None
    """The start times of a recurring silence."""
    duration: Millis = 0
    """The length of each recurrence."""
    passes: Severity | None = None
    """The lowest severity that is sent anyway; ``None`` suppresses all."""
    reason: str = ""
    is_quick_silence: bool = False
    """Whether it was created from an incident, job or monitor page, so operators may end it."""

    def suppresses(self, severity: Severity) -> bool:
        """Whether the silence suppresses alerts of this severity."""
        return self.passes is None or SEVERITY_RANK[severity] < SEVERITY_RANK[self.passes]

    def active_until(self, now: Millis) -> Millis | None:
        """Return when the silence ends (perhaps ``FOREVER``), or ``None`` if it is not active."""
        last = FOREVER if self.ends_at is None else self.ends_at
        if last <= now or (self.starts_at is not None and self.starts_at > now):
            return None
        if self.recurring is None:
            return last
        begun_at = self.recurring.next_after(now - self.duration)
        if begun_at is None or begun_at > now:
            return None
        # Merge overlapping recurrences.
        ends = begun_at + self.duration
        following = self.recurring.next_after(now)
        if following is not None and following <= ends:
            ends = following + self.duration
        return min(ends, last)

    def next_start(self, now: Millis) -> Millis | None:
        """Return when the silence next takes effect, or ``None`` if it never does again."""
        if self.starts_at is not None and self.starts_at > now:
            if self.active_until(self.starts_at) is not None:
                return self.starts_at
            now = self.starts_at
        start = None if self.recurring is None else self.recurring.next_after(now)
        return start if start is not None and start < (self.ends_at or FOREVER) else None
