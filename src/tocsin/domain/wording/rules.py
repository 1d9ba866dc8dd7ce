"""The sentences that say where an alert rule does something else than its fields suggest."""

from collections.abc import Iterator

from tocsin.domain.alerts.policy.hidden_rules import HiddenPart
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.wording.phrases import list_names


def describe_hidden_part(part: HiddenPart) -> str:
    """Say, without a grammatical subject, to what a rule does not apply and why."""
    scope = part.subjects
    words = list_names([f"{kind}s" for kind in scope.kinds]) if scope.kinds else "anything"
    if scope.names:
        words += f" named {' or '.join(scope.names)}"
    if scope.tags:
        words += f" with the tag {' or '.join(scope.tags)}"
    return f"does not apply to {words}, which the earlier rule {part.earlier.name!r} matches"


def describe_detours(rule: Rule, policy: AlertPolicy) -> Iterator[str]:
    """Say where a rule's alerts and escalations go, if it names a disabled or deleted channel."""
    existing = {channel.name for channel in policy.channels}
    for verb, named in (("its alerts go", rule.channels), ("it escalates", rule.escalate_to)):
        reached = policy.resolve_channels(named)
        reasons = [
            f"{name} is {'disabled' if name in existing else 'deleted'}"
            for name in named or ()
            if name not in reached
        ]
        if reasons:
            yield f"{verb} to {list_names(reached or ['nobody'])}, because {list_names(reasons)}"
