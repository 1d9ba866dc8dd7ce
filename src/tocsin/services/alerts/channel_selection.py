"""Reads what selects the channels of a namespace."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import TypeAlias

from tocsin.domain.alerts.policy.channel_selection import find_unselected_channels
from tocsin.domain.alerts.policy.codec import rule_from_json
from tocsin.domain.alerts.policy.routing import AlertPolicy, RoutableChannel
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import DocumentKind

PlannedChannels: TypeAlias = Mapping[tuple[str, str], Collection[str]]
"""The channels that jobs and monitors will name after a plan, by their kind and name."""

_KINDS = (DocumentKind.CHANNEL, DocumentKind.RULE, DocumentKind.BOARD, DocumentKind.DIGEST)


async def load_unselected_channels(
    store: DocumentStore, namespace: str, planned: PlannedChannels | None = None
) -> Mapping[str, str]:
    """Return the reason for each enabled channel that nothing selects, by name."""
    channels, rules, named = [], [], set()
    for document in await store.list_documents(namespace, *_KINDS):
        if not document.enabled:
            continue
        if document.kind is DocumentKind.CHANNEL:
            default = bool(document.data.get("default"))
            channels.append(RoutableChannel(name=document.name, default=default))
        elif document.kind is DocumentKind.RULE:
            # Leave out a rule that cannot be decoded. The routing of alerts does the same, and logs
            # it.
            with suppress(ValueError, KeyError, TypeError):
                rules.append(rule_from_json(document.name, document.data))
        else:
            named.add(str(document.data.get("channel")))
    rules.sort(key=lambda rule: (rule.position, rule.name))
    policy = AlertPolicy(rules=tuple(rules), channels=tuple(channels))
    if not find_unselected_channels(policy, named):
        return {}  # The usual case, which needs no search through all jobs and monitors.
    planned = planned or {}
    users = await store.find_users(namespace, DocumentKind.CHANNEL)
    named.update(user.reference.name for user in users if (user.kind, user.name) not in planned)
    return find_unselected_channels(policy, named.union(*planned.values()))
