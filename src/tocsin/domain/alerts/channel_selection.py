"""Which channels receive nothing, although they may pass a test."""

from collections.abc import Iterable

from tocsin.domain.alerts.rules_and_silences import DEFAULT_RULE, AlertPolicy
from tocsin.domain.alerts.selectors import SubjectSelector

_EVERYTHING = (SubjectSelector(), SubjectSelector(names=("*",)))


def find_unselected_channels(policy: AlertPolicy, named: Iterable[str]) -> dict[str, str]:
    """Return the reason for each enabled channel that nothing selects.

    ``named`` are the channels of monitors, of enabled boards and digests, and of jobs' output.
    Standing in for a failing channel or database does not count, because it may never happen.
    """
    selected = set(named)
    for rule in (*policy.rules, DEFAULT_RULE):
        selected.update(policy.resolve_channels(rule.channels))
        if rule.escalate_after is not None:
            selected.update(policy.resolve_channels(rule.escalate_to))
        if rule.scope in _EVERYTHING:
            # The first matching rule applies, and this one matches everything, so later rules are
            # never used.
            break
    reason = (
        "it is not a default channel, and no rule or monitor names it"
        if rule.channels is None
        else f"the rule {rule.name} matches every alert and does not name it"
    )
    return {
        channel.name: reason
        for channel in policy.channels
        if channel.enabled and channel.name not in selected
    }
