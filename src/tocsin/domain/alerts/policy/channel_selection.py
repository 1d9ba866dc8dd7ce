"""Find the channels that would never be notified, even though a test message reaches them."""

from collections.abc import Iterable
from dataclasses import replace

from tocsin.domain.alerts.policy.hidden_rules import find_hiding_rules
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import DEFAULT_RULE


def find_unselected_channels(policy: AlertPolicy, named: Iterable[str]) -> dict[str, str]:
    """Return the enabled channels to which nothing is routed, each with the reason, by name.

    ``named`` has the channels that monitors, enabled status boards, enabled reliability digests and
    jobs' ``notify_output`` name. Use as a fallback when another channel or the database fails does
    not count, because that may never happen.
    """
    selected, reasons = set(named), dict[str, str]()
    reason = "it is not a default channel, and no rule or monitor names it"
    last = replace(
        DEFAULT_RULE, position=1 + max((own.position for own in policy.rules), default=0)
    )
    for rule, earlier in find_hiding_rules([*policy.rules, last]):
        if earlier is None:
            selected.update(policy.resolve_channels(rule.channels))
            if rule.escalate_after is not None:
                selected.update(policy.resolve_channels(rule.escalate_to))
        elif rule is not last:
            why = (
                f"the rule {rule.name} names it, but the earlier rule {earlier.name} hides that one"
            )
            reasons |= dict.fromkeys((*(rule.channels or ()), *rule.escalate_to), why)
        elif earlier.channels is not None:
            reason = f"the rule {earlier.name} matches every alert and does not name it"
    return {
        channel.name: reasons.get(channel.name, reason)
        for channel in policy.channels
        if channel.enabled and channel.name not in selected
    }
