"""Rules, silences, and the routing of alerts to channels."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from tocsin.domain.alerts.board import DailyWindow
from tocsin.domain.alerts.incident import AlertType, Severity, Subject, SubjectKind
from tocsin.domain.alerts.kinds import ALERT_KINDS
from tocsin.domain.alerts.selectors import SelectorIndex, SubjectSelector
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule

SEVERITY_RANK = {severity: weight for weight, severity in enumerate(Severity)}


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

    def for_one_off(self) -> "Rule":
        """Return the rule with ``failures`` set to 1, for a subject that runs only once."""
        return replace(self, failures=1)


DEFAULT_RULE = Rule()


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
        """Whether the silence holds back alerts of this severity."""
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


class _SilenceTimes:
    """When each silence ends (``None`` if inactive at ``at``), and when any next starts or ends."""

    def __init__(self, silences: Sequence[Silence], now: Millis) -> None:
        self.at = now
        self.ends = [silence.active_until(now) for silence in silences]
        changes = (
            end or silence.next_start(now) for silence, end in zip(silences, self.ends, strict=True)
        )
        self.next_change = min((time for time in changes if time is not None), default=None)


@dataclass(frozen=True, kw_only=True, slots=True)
class RunLimits:
    """The strictest limits on the runs of jobs among a set of alert rules."""

    late: Millis | None = None
    longest: Millis | None = None
    has_skip_limit: bool = False

    @classmethod
    def from_rules(cls, rules: Iterable[Rule]) -> "RunLimits":
        """Return the strictest start delay and duration limits among the rules."""
        known = list(rules)
        return cls(
            late=min((rule.late for rule in known if rule.late is not None), default=None),
            longest=min((rule.longest for rule in known if rule.longest is not None), default=None),
            has_skip_limit=any(rule.skipped_percent is not None for rule in known),
        )


NO_LIMITS = RunLimits()
"""The common case: no alert rule limits the runs of jobs."""

FOREVER: Millis = 253_402_300_799_000


@dataclass(frozen=True, kw_only=True, slots=True)
class RoutableChannel:
    """The properties of a notification channel that decide whether it receives an alert."""

    name: str
    default: bool = False
    enabled: bool = True
    is_program: bool = False
    """Whether it is a webhook, which gets each message as early as it can."""


@dataclass(frozen=True, kw_only=True, slots=True)
class BoardRoute:
    """A route that sends a monitor's alerts to the channel whose status board shows the monitor."""

    channel: str
    tags: tuple[str, ...]
    window: DailyWindow

    def applies_to(self, subject: Subject) -> bool:
        """Whether the monitor is on the status board and failed during the board's daily hours."""
        scope = SubjectSelector(kinds=(SubjectKind.MONITOR,), tags=self.tags)
        times = subject.since, subject.last_at
        return scope.matches(subject) and any(
            self.window.current_range(at) is not None for at in times
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class Alert:
    """A failing job or monitor, with its matching rule, severity and channels."""

    subject: Subject
    rule: Rule
    severity: Severity
    channels: tuple[str, ...]
    muted: bool
    """Whether the monitor or its alert rule is configured with no channels."""
    silenced_until: Millis | None

    @property
    def silenced(self) -> bool:
        """Whether a silence suppresses the alert."""
        return self.silenced_until is not None

    @property
    def meets_rule(self) -> bool:
        """Whether the rule asks for an alert. It always does for a job that it has paused."""
        return self.subject.paused_by_rule or self.rule.covers(self.subject)


@dataclass(frozen=True, kw_only=True)
class AlertPolicy:
    """The rules, silences and channels of a namespace."""

    rules: tuple[Rule, ...] = ()
    silences: tuple[Silence, ...] = ()
    channels: tuple[RoutableChannel, ...] = ()
    boards: tuple[BoardRoute, ...] = ()
    _times: _SilenceTimes | None = field(default=None, init=False, repr=False, compare=False)

    @cached_property
    def _index(self) -> SelectorIndex:
        scopes = [rule.scope for rule in self.rules] + [silence.scope for silence in self.silences]
        return SelectorIndex(scopes)

    @cached_property
    def may_ignore_failures(self) -> bool:
        """Whether any rule lets a failed run go without an incident."""
        return any(rule.may_ignore_failures for rule in self.rules)

    @cached_property
    def programs(self) -> frozenset[str]:
        """The names of the channels that programs read."""
        return frozenset(channel.name for channel in self.channels if channel.is_program)

    def rule_for(self, subject: Subject) -> Rule:
        """Return the first rule that matches a job or monitor, or the default rule."""
        return self._find_matching(subject)[0]

    def _find_matching(self, subject: Subject) -> tuple[Rule, list[int]]:
        """Return a subject's rule, and the indexes of its silences."""
        found, rules = self._index.find_matching(subject), len(self.rules)
        rule = self.rules[found[0]] if found and found[0] < rules else DEFAULT_RULE
        return rule, [index - rules for index in found if index >= rules]

    def _silence_times(self, now: Millis) -> _SilenceTimes:
        # Remembered, because 1,000 recurring silences are too slow to evaluate for each alert.
        times = self._times
        if times is None or not times.at <= now < (times.next_change or FOREVER):
            times = _SilenceTimes(self.silences, now)
            object.__setattr__(self, "_times", times)
        return times

    def evaluate(self, subject: Subject, overrides: Sequence[str] | None, now: Millis) -> Alert:
        """Determine the rule, severity, channels and silence for a failing job or monitor.

        ``overrides`` are the channels set on the monitor itself, which override the rule's.
        """
        rule, silences = self._find_matching(subject)
        severity = rule.severity or ALERT_KINDS[subject.trouble].severity
        if subject.severity is not rule.severity:
            subject = replace(subject, severity=rule.severity)
        named = rule.channels if overrides is None else overrides
        muted = named is not None and not named
        channels = self.resolve_channels(named)
        if channels and (
            boards := [board.channel for board in self.boards if board.applies_to(subject)]
        ):
            channels = self.resolve_channels([*channels, *boards])
        times = self._silence_times(now)
        ends = [
            until
            for index in silences
            if (until := times.ends[index]) is not None
            and self.silences[index].suppresses(severity)
        ]
        return Alert(
            subject=subject,
            rule=rule,
            severity=severity,
            channels=channels,
            muted=muted,
            silenced_until=max(ends, default=None),
        )

    def find_silence_end(self, alert: Alert, at: Millis) -> Millis | None:
        """Return when the silences end that would have suppressed an alert at another time."""
        matching = (self.silences[index] for index in self._find_matching(alert.subject)[1])
        ends = (
            silence.active_until(at) for silence in matching if silence.suppresses(alert.severity)
        )
        return max(filter(None, ends), default=None)

    def resolve_channels(self, names: Sequence[str] | None) -> tuple[str, ...]:
        """Return the enabled channels among ``names``, or the fallback channels if there are none.

        The fallback keeps a deleted or disabled channel from muting an alert. An empty ``names``
        list mutes the alert on purpose, and returns no channels.
        """
        if names is not None and not names:
            return ()
        enabled = {channel.name for channel in self.channels if channel.enabled}
        return (
            tuple(name for name in dict.fromkeys(names or ()) if name in enabled)
            or self.fallback_channels()
        )

    def fallback_channels(self, excluded: Sequence[str] = ()) -> tuple[str, ...]:
        """Return the enabled default channels, or else the first enabled channel by name."""
        usable = [
            channel for channel in self.channels if channel.enabled and channel.name not in excluded
        ]
        return tuple(
            channel.name
            for channel in [channel for channel in usable if channel.default] or usable[:1]
        )

    def list_quiet_ends(self, now: Millis) -> set[Millis]:
        """Return when the recurring silences end that are in force."""
        ends = zip(self.silences, self._silence_times(now).ends, strict=True)
        return {end for silence, end in ends if end is not None and silence.recurring is not None}

    def next_silence_change(self, now: Millis) -> Millis | None:
        """Return when a silence next starts or ends."""
        return self._silence_times(now).next_change
