"""Membership changes of a replicated cluster."""

from collections.abc import Callable
from typing import Annotated

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.validation import STRICT, validate_input
from tocsin.store.port import AuditStore
from tocsin.store.port.replication import Membership


@with_config(STRICT)
class MemberIn(TypedDict):
    """A node that was started with `--cluster` and waits to be admitted."""

    address: Annotated[
        str, Field(max_length=300, description="`HOST` or `HOST:PORT`, as in its `--cluster`.")
    ]


class MemberService(AuditedService[AuditStore]):
    """Adds nodes to a replicated cluster and removes them, recording both in the audit log."""

    def __init__(
        self, *, store: AuditStore, membership: Membership | None, now: Callable[[], Millis]
    ) -> None:
        super().__init__(store=store, now=now, new_id=Uuid7(now))
        self._optional_membership = membership

    async def admit(self, data: object) -> str:
        """Allow the node at the request's address to join the cluster, and return its name."""
        address = validate_input(MemberIn, data)["address"]
        name = await self._membership.admit_node(address)
        await self._write_audit("node.join", name)
        return name

    async def record_join(self, name: str, address: str) -> None:
        """Write an audit entry for a node that joined the cluster."""
        await self._write_audit("node.add", name, {"address": address})

    async def remove(self, name: str) -> None:
        """Remove a node permanently."""
        copy = await self._membership.require_removable(name)
        # Audit first: a node that removes itself can no longer write.
        await self._write_audit("node.leave", copy.name)
        await self._membership.remove_node(copy)

    @property
    def _membership(self) -> Membership:
        if self._optional_membership is None:
            raise Conflict(
                "this server is not replicated: a node joins by starting with the same database, "
                "and leaves by stopping"
            )
        return self._optional_membership

    async def _write_audit(self, action: str, name: str, after: Json = None) -> None:
        entry = self._new_audit_entry(
            action, AuditSubject(type="node", name=name), after=after, namespace=ALL_NAMESPACES
        )
        await self._store.add_audit([entry])
