"""A namespace's policy, which gives each alert its rule, severity, channels and silence."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from tocsin.domain.alerts.incident import Severity, Subject, SubjectKind
from tocsin.domain.alerts.kinds import ALERT_KINDS
from tocsin.domain.alerts.policy.rules import DEFAULT_RULE, Rule
from tocsin.domain.alerts.policy.selectors import SelectorIndex, SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.summaries.daily_window import DailyWindow
from tocsin.domain.instant import FOREVER, Millis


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
class RoutableChannel:
    """The properties of a notification channel that decide whether it receives an alert."""

    name: str
    default: bool = False
    enabled: bool = True
    is_program: bool = False
    """Whether it is a webhook, which gets each message as early as it can."""
    is_pager: bool = False
    """Whether it is an on-call service, which can only wake somebody or stop doing so."""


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

    @cached_property
    def pagers(self) -> frozenset[str]:
        """The names of the channels that are on-call services."""
        return frozenset(channel.name for channel in self.channels if channel.is_pager)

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

    def find_silence_end(self, subject: Subject, at: Millis) -> Millis | None:
        """Return when the silences end that suppress a subject's alert at any given time."""
        if not self.silences:
            return None
        rule, indexes = self._find_matching(subject)
        severity = rule.severity or ALERT_KINDS[subject.trouble].severity
        matching = (self.silences[index] for index in indexes)
        ends = (silence.active_until(at) for silence in matching if silence.suppresses(severity))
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
