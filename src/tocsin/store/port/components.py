"""The store contract for the problems of components."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.keys import ApiKey
from tocsin.domain.components.lost_nodes import LostNode
from tocsin.domain.components.misfires import Drop
from tocsin.domain.components.tracking import OpenProblem, ProblemChanges
from tocsin.domain.instant import Millis
from tocsin.store.port.monitors import MonitorWithState


@dataclass(frozen=True, kw_only=True, slots=True)
class StoredProblems:
    """The open problems of all namespaces, ordered by kind and name."""

    problems: Sequence[OpenProblem]
    incident_ends: Mapping[str, Millis]
    """See ``Observation.incident_ends``."""


class ComponentStore(Protocol):
    """Storage for the open problems of components."""

    async def list_problems(self) -> StoredProblems:
        """List the open problems."""

    async def change_problems(self, changes: ProblemChanges, *, now: Millis) -> None:
        """Store and delete problems, and update their incidents.

        Nodes may make the same change concurrently; it opens or closes an incident once.
        """

    async def list_drops(
        self, job_ids: Collection[str], *, since: Millis, now: Millis
    ) -> Mapping[str, Sequence[Drop]]:
        """List the misfires and overlap skips with a time in ``[since, now)``, by job and minute.

        Besides the given jobs, the result has those of the newest 500 of each reason, except jobs
        that are down in an incident. Jobs without such a run are omitted.
        """

    async def find_alerted_jobs(self, job_ids: Collection[str], since: Millis) -> set[str]:
        """Return those of some jobs that are in an incident which opened at or after an instant."""

    async def list_expiring_keys(self, *, until: Millis, used_since: Millis) -> Sequence[ApiKey]:
        """List by id the unrevoked keys that expire by ``until`` and were used since an instant."""

    async def list_lost_nodes(self) -> Sequence[LostNode]:
        """List the nodes that ``revoke_expired_leases`` has recorded, oldest loss first."""

    async def update_lost_nodes(self, listed: Sequence[LostNode], kept: Sequence[LostNode]) -> None:
        """Replace listed nodes by their versions in ``kept``, and delete the others.

        A record that has changed since it was listed stays as it is.
        """

    async def find_monitors_by_name(
        self, namespace: str, names: Sequence[str]
    ) -> Mapping[str, MonitorWithState]:
        """Return the monitors that problems name. Unknown and unreadable ones are omitted."""
