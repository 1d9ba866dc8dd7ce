"""What every adapter needs: a source's name, its settings and the client."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._sync.client import Client
from .inventory import Entry, InventorySender
from .runs import Run


@dataclass(frozen=True, kw_only=True)
class Source:
    """The arguments of ``watch``."""

    name: str
    client: Client
    interval: float
    fields: Mapping[str, Any]
    """Monitor fields for all entries."""

    def start(self, kind: str, list_entries: Callable[[], Sequence[Entry]]) -> Callable[[], float]:
        """Begin an instance; return its ``InventorySender.tick``."""
        put = partial(self.client.request, "PUT")
        sender = InventorySender(put, self.name, kind, interval=self.interval)
        return partial(sender.tick, lambda: [{**self.fields, **entry} for entry in list_entries()])

    def run(self, key: str, run_id: str) -> Run:
        """Return a run of an entry."""
        return Run(self.client, self.name, key, run_id)
