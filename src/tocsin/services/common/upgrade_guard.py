"""The upgrade guard: a feature is rejected until every running node has its format."""

from collections.abc import Mapping, Sequence
from typing import Any, Self

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.formats import Feature, added_features, current_format
from tocsin.domain.instant import Millis
from tocsin.store.port import Node, NodeReader


class UpgradeGuard:
    """Checks definitions against the running nodes that have an older format than this one."""

    def __init__(self, older_nodes: Sequence[Node]) -> None:
        self.older_nodes = older_nodes

    @classmethod
    async def load(cls, store: NodeReader, now: Millis) -> Self:
        """Create a guard for the nodes that hold a lease."""
        own, nodes = current_format(), await store.nodes()
        return cls([node for node in nodes if node.lease_until >= now and node.format < own])

    def allows(self, feature: Feature) -> bool:
        """Whether every running node has a feature."""
        return all(node.format >= feature.format for node in self.older_nodes)

    def require(self, features: Sequence[Feature]) -> None:
        """Raise ``InvalidInput`` if a running node lacks one of the features."""
        problems = [
            _build_problem(feature, nodes)
            for feature in features
            if (nodes := [node for node in self.older_nodes if node.format < feature.format])
        ]
        if problems:
            raise InvalidInput(problems)


async def require_format(
    store: NodeReader,
    now: Millis,
    resource: str,
    definition: Mapping[str, Any],
    previous: Mapping[str, Any] | None = None,
) -> None:
    """Raise ``InvalidInput`` if a definition adds a feature that a running node lacks."""
    if features := added_features(resource, definition, previous):
        (await UpgradeGuard.load(store, now)).require(features)


def _build_problem(feature: Feature, nodes: Sequence[Node]) -> FieldProblem:
    value = feature.selector.partition("=")[2]
    subject = f"{value!r} " if value else "" if feature.path else f"a {feature.resource} "
    names = ", ".join(f"{node.name} (format {node.format})" for node in nodes)
    return FieldProblem(
        field=feature.path or "name",
        message=f"{subject}needs format {feature.format} on every running node, because older "
        f"nodes would misread or drop it; first upgrade or stop {names}",
        code="upgrade_in_progress",
    )
