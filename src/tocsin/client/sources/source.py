"""What every adapter needs: a source's name, its settings and the client."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._sync.client import Client
from ..backlog import backlog
from ..definitions import sanitize_text
from .inventory import Entry, Inventory, InventorySender, is_excluded
from .runs import Run, short_hash


@dataclass(frozen=True, kw_only=True)
class Source:
    """The arguments of ``watch``."""

    name: str
    client: Client
    interval: float
    fields: Mapping[str, Any]
    """Monitor fields for all entries."""
    exclude: Sequence[str] = ()

    def includes(self, key: str) -> bool:
        """Whether an entry is monitored."""
        return not is_excluded(key, self.exclude)

    def identify_environment(self, broker: str = "") -> str:
        """Return what distinguishes this deployment's scheduler from another with the same code."""
        return short_hash(f"{self.client._transport._headers.get('Authorization')} {broker}")

    def create_sender(self, kind: str, environment: str) -> InventorySender:
        """Begin an instance."""
        put = partial(self.client.request, "PUT")
        return InventorySender(
            put, self.name, kind, interval=self.interval, environment=environment
        )

    def build_inventory(self, entries: Sequence[Entry], trouble: str | None) -> Inventory:
        """Return the monitored entries, each with the fields for all, and the problems."""
        included = [{**self.fields, **entry} for entry in entries if self.includes(entry["key"])]
        problems = "; ".join(filter(None, [trouble, *backlog.list_problems(self.name)]))
        return Inventory(included, sanitize_text(problems)[:10_000] or None)

    def run(self, key: str, run_id: str, environment: str, part: str = "") -> Run:
        """Return a run of an entry, which the scheduler of ``environment`` has sent."""
        return Run(self.client, self.name, key, run_id, environment=environment, part=part)
