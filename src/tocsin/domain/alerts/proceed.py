"""What follows for a case as time passes, and from what people do with it."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from tocsin.domain.alerts.case import Case, Tell, close, tells_of
from tocsin.domain.alerts.incident import Closing, Subject
from tocsin.domain.alerts.notice import Telling
from tocsin.domain.alerts.policy import FOREVER, Policy, Rule
from tocsin.domain.instant import DAY, Millis

ACKNOWLEDGED_FOR: Millis = DAY
"""How long reminders and escalations rest after an acknowledgement."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Progress:
    """A case further on, and what its channels have to tell."""

    case: Case
    tells: tuple[Tell, ...] = ()


def next_at(case: Case) -> Millis | None:
    """When the case has to be looked at again; ``None``: only something new can change it.

    One that a silence holds back is looked at when it ends, and whenever silences are changed.
    """
    if not case.open:
        return None
    due = _due_at(case)
    if due is not None and case.held_until is not None:
        due = max(due, case.held_until)
    return min((one for one in (due, case.expires_at) if one is not None), default=None)


def proceed(case: Case, down: Sequence[Subject], policy: Policy, now: Millis) -> Progress:
    """Send what is due by now; ``down`` are the subjects that silences are held against.

    What a silence holds back is told when it ends, if anything is still down.
    """
    if not case.open:
        return Progress(case=case)
    if case.expires_at is not None and case.expires_at <= now:
        closed = close(case, Closing.EXPIRED, now)
        return Progress(case=closed, tells=tuple(tells_of(closed, Telling.CLOSED)))
    due = _due_at(case)
    if due is None or due > now:
        return Progress(case=case)
    quiet = policy.quiet_until(down, case.severity, now)
    if quiet is not None:
        return Progress(case=replace(case, held_until=quiet))
    if case.loud_at is None and case.escalate_at is not None and case.pending_at is not None:
        # It follows when people have been told, and did not care.
        case = replace(case, escalate_at=case.escalate_at + now - case.pending_at)
    if case.loud_at is None:
        case = replace(case, escalate_from=now)
    tells = {}
    if case.escalate_at is not None and case.escalate_at <= now:
        known = {channel.name for channel in policy.channels if channel.enabled}
        above = [channel for channel in case.escalate_to if channel in known]
        channels = tuple(dict.fromkeys((*case.channels, *above)))
        case = replace(case, escalate_at=None, channels=channels)
        for channel in above:
            tells[channel] = Tell(case_id=case.id, channel=channel, telling=Telling.ESCALATED)
    telling = None
    if case.pending_at is not None and case.pending_at <= now:
        telling = case.pending
    elif (remind_at := _remind_at(case)) is not None and remind_at <= now:
        telling = Telling.REMINDER
    if telling is not None:
        for tell in tells_of(case, telling):
            tells.setdefault(tell.channel, tell)
        case = replace(case, pending=None, pending_at=None)
    told = replace(case, loud_at=now, held_until=None)
    return Progress(case=told, tells=tuple(tells.values()))


def under(case: Case, rule: Rule) -> Case:
    """The case with what a rule says about reminders, the escalation and the recovery."""
    escalate_at = None
    if rule.escalate_after is not None:
        rests = 0 if case.acknowledged_at is None else case.acknowledged_at + ACKNOWLEDGED_FOR
        escalate_at = max((case.escalate_from or case.opened_at) + rule.escalate_after, rests)
    return replace(
        case,
        recovered=rule.recovered,
        remind=rule.remind,
        escalate_at=escalate_at,
        escalate_to=rule.escalate_to,
    )


def rules_changed(case: Case, down: Sequence[Subject], before: Policy, after: Policy) -> Case:
    """An open case by the new rules of what is down; where they differ, the earliest counts."""
    pairs = dict.fromkeys((before.rule_for(one), after.rule_for(one)) for one in down)
    if all(under(case, old) == under(case, new) for old, new in pairs):
        return case
    wanted = [under(case, new) for _, new in pairs]
    first = min(wanted, key=lambda one: one.escalate_at or FOREVER)
    escalated = case.escalate_at is None and set(first.escalate_to) <= set(case.escalate_to)
    return replace(
        first,
        recovered=any(one.recovered for one in wanted),
        remind=min((one.remind for one in wanted if one.remind is not None), default=None),
        escalate_at=None if escalated else first.escalate_at,
    )


def acknowledge(case: Case, by: str, now: Millis) -> Progress:
    """Somebody takes care of it: reminders and escalations rest."""
    case = replace(
        case,
        acknowledged_at=now,
        acknowledged_by=by,
        updated_at=now,
        escalate_at=None if case.escalate_at is None else now + ACKNOWLEDGED_FOR,
    )
    return Progress(case=case, tells=tuple(tells_of(case, Telling.ACKNOWLEDGED)))


def close_by_hand(case: Case, now: Millis) -> Progress:
    """Somebody says that it is over; what fails again opens another one."""
    closed = close(case, Closing.BY_HAND, now)
    return Progress(case=closed, tells=tuple(tells_of(closed, Telling.CLOSED)))


def unreachable(case: Case, channel: str, error: str, policy: Policy) -> Progress:
    """A channel is given up: the others of the case say so, or else others take its place.

    Those are the default channels, or the first one there is.
    """
    if not case.open or channel in dict(case.unreached):
        return Progress(case=case)
    case = replace(case, unreached=(*case.unreached, (channel, error)))
    lost = dict(case.unreached)
    usable = [one for one in policy.channels if one.enabled and one.name not in lost]
    names, telling = [one.name for one in usable if one.name in case.channels], Telling.GREW
    if not names:
        names = [one.name for one in usable if one.default] or [one.name for one in usable][:1]
        case, telling = replace(case, channels=(*case.channels, *names)), Telling.OPENED
    tells = (Tell(case_id=case.id, channel=name, telling=telling) for name in names)
    return Progress(case=case, tells=tuple(tells))


def reachable(case: Case, channel: str) -> Progress:
    """A channel that was given up may work now: it is told what is still down."""
    if not case.open or channel not in dict(case.unreached):
        return Progress(case=case)
    case = replace(case, unreached=tuple(one for one in case.unreached if one[0] != channel))
    tell = Tell(case_id=case.id, channel=channel, telling=Telling.REMINDER)
    return Progress(case=case, tells=(tell,))


def _due_at(case: Case) -> Millis | None:
    """When something is to be told, whatever silences say."""
    times = (case.pending_at, case.escalate_at, _remind_at(case))
    return min((one for one in times if one is not None), default=None)


def _remind_at(case: Case) -> Millis | None:
    if case.remind is None or case.loud_at is None or case.pending is not None:
        return None
    at = case.loud_at + case.remind
    if case.acknowledged_at is None:
        return at
    return max(at, case.acknowledged_at + ACKNOWLEDGED_FOR)
