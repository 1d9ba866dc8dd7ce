"""Find the channels that would never be notified, even though a test message reaches them."""

from collections.abc import Iterable

from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import DEFAULT_RULE
from tocsin.domain.alerts.policy.selectors import SubjectSelector

_EVERYTHING = (SubjectSelector(), SubjectSelector(names=("*",)))


def find_unselected_channels(policy: AlertPolicy, named: Iterable[str]) -> dict[str, str]:
    """Return the enabled channels to which nothing is routed, each with the reason, by name.

    ``named`` has the channels that monitors, enabled status boards, enabled reliability digests and
    jobs' ``notify_output`` name. Use as a fallback when another channel or the database fails does
    not count, because that may never happen.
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
