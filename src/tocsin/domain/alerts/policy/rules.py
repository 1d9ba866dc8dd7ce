"""Alert rules, which set the thresholds, channels and reminders of selected subjects."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from tocsin.domain.alerts.incident import AlertType, Severity, Subject, SubjectKind
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class Rule:
    """Alert settings for selected jobs and monitors. The first matching rule applies."""

    name: str = ""
    scope: SubjectSelector = field(default_factory=SubjectSelector)
    alert_types: tuple[AlertType, ...] = ()
    """Notify only for these alert types; empty means all."""
    failures: int = 1
    """The number of consecutive failures that opens an incident."""
    late: Millis | None = None
    """Alert if a job starts later than this after its due time."""
    longest: Millis | None = None
    """Alert if one attempt of a job takes longer than this."""
    skipped_percent: int | None = None
    """Alert if overlap skips or replaces more than this percentage of a job's last 20 runs."""
    failed_percent: int | None = None
    """Warn if more than this percentage of the last 20 results are failures."""
    severity: Severity | None = None
    """The severity of the incident; ``None`` uses the default of the alert type."""
    channels: tuple[str, ...] | None = None
    """The channels to notify; ``None`` uses the default channels."""
    recovered: bool = True
    """Whether to notify about a recovery."""
    remind: Millis | None = None
    """The interval of reminders until the incident is acknowledged."""
    escalate_after: Millis | None = None
    escalate_to: tuple[str, ...] = ()
    pause_after: int | None = None
    """The number of consecutive failures after which a job is paused."""
    position: int = 0
    """Rules are evaluated in this order, then by name."""

    def covers(self, problem: Subject | Signal) -> bool:
        """Whether the rule covers this type of problem, and enough runs have failed to alert."""
        if problem.kind is SubjectKind.COMPONENT:
            # A rule's `on` lists the problems of runs. It must not mute a component, whose problems
            # are of other types.
            return True
        # A high share of failures concerns whoever wants to hear of failures.
        trouble = AlertType.FAILED if problem.trouble is AlertType.DEGRADED else problem.trouble
        if self.alert_types and trouble not in self.alert_types:
            return False
        is_counted = problem.trouble in {AlertType.FAILED, AlertType.UNPROVEN}
        return not is_counted or problem.count >= self.failures

    @property
    def may_ignore_failures(self) -> bool:
        """Whether a failed run can go without an incident, so that the safety net must see it."""
        return self.failures > 1 or bool(self.alert_types)

    @property
    def tolerates_a_failure(self) -> bool:
        """Whether a single failed run is meant to notify nobody."""
        ignores_failures = bool(self.alert_types) and AlertType.FAILED not in self.alert_types
        return self.failures > 1 or ignores_failures

    def for_one_off(self) -> Rule:
        """Return the rule with ``failures`` set to 1, for a subject that runs only once."""
        return replace(self, failures=1)


DEFAULT_RULE = Rule()


@dataclass(frozen=True, kw_only=True, slots=True)
class RunLimits:
    """The strictest limits on the runs of jobs among a set of alert rules."""

    late: Millis | None = None
    longest: Millis | None = None
    has_skip_limit: bool = False

    @classmethod
    def from_rules(cls, rules: Iterable[Rule]) -> RunLimits:
        """Return the strictest start delay and duration limits among the rules."""
        known = list(rules)
        return cls(
            late=min((rule.late for rule in known if rule.late is not None), default=None),
            longest=min((rule.longest for rule in known if rule.longest is not None), default=None),
            has_skip_limit=any(rule.skipped_percent is not None for rule in known),
        )


NO_LIMITS = RunLimits()
"""The common case: no alert rule limits the runs of jobs."""
