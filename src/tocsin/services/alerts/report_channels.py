"""The channels that can receive reports: reliability digests and the output of runs."""

from collections.abc import Sequence
from typing import Final

from tocsin.domain.errors import InvalidInput
from tocsin.store.port.documents import Document

ON_CALL_KINDS: Final = frozenset({"pagerduty", "opsgenie"})
"""Channel kinds that would page somebody for a report."""


def require_report_channel(name: str, channels: Sequence[Document], field: str, what: str) -> None:
    """Raise ``InvalidInput`` for ``field`` unless a channel exists and can receive ``what``."""
    usable = [channel.name for channel in channels if channel.data.get("kind") not in ON_CALL_KINDS]
    if name in usable:
        return
    available = f"available: {', '.join(usable[:20]) or 'none yet'}"
    if any(channel.name == name for channel in channels):
        message = f"is an on-call service, which cannot receive {what}; {available}"
        raise InvalidInput.of(field, message, "unsuitable_channel")
    raise InvalidInput.of(field, f"must be an existing channel; {available}", "unknown_channel")


def require_output_channels(names: Sequence[str], channels: Sequence[Document]) -> None:
    """Raise ``InvalidInput`` unless each channel in a job's ``notify_output`` can receive it."""
    for index, name in enumerate(names):
        require_report_channel(name, channels, f"notify_output.{index}", "output")
