"""The upgrade guard: a feature is rejected until the stored format includes it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Self

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.formats import FORMAT, Feature, added_features
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.model import JobSpec
from tocsin.store.port import NodeReader


@dataclass(frozen=True, slots=True)
class UpgradeGuard:
    """Checks features against the stored format."""

    format: int
    older_nodes: str = ""
    """The nodes that the upgrade waits for, for messages."""

    @classmethod
    async def load(cls, store: NodeReader) -> Self:
        """Read the stored format."""
        if (stored := await store.stored_format()) >= FORMAT:
            return cls(stored)
        older = (node for node in await store.nodes() if node.format < FORMAT)
        return cls(
            stored,
            ", ".join(f"{node.name} (format {node.format}, {node.address})" for node in older),
        )

    @property
    def is_upgrading(self) -> bool:
        """Whether some features of this version still wait for the stored format."""
        return self.format < FORMAT

    def require(self, features: Sequence[Feature]) -> None:
        """Raise ``InvalidInput`` if one of the features needs a newer format."""
        if newer := [feature for feature in features if feature.format > self.format]:
            raise InvalidInput([self._build_problem(feature) for feature in newer])

    def _build_problem(self, feature: Feature) -> FieldProblem:
        value = feature.selector.partition("=")[2]
        subject = f"{value!r} " if value else "" if feature.path else f"a {feature.resource} "
        remedy = "the last one has just stopped, so try again in a minute"
        if self.older_nodes:
            remedy = f"first upgrade or stop {self.older_nodes}"
        return FieldProblem(
            field=feature.path or "name",
            message=f"{subject}needs format {feature.format} on every running node, because older "
            f"nodes would misread or drop it; {remedy}",
            code="upgrade_in_progress",
        )


def added_job_features(spec: JobSpec, previous: JobSpec | None = None) -> list[Feature]:
    """List the features that a job's definition adds."""
    before = None if previous is None else spec_to_json(previous)
    return added_features("job", spec_to_json(spec), before)


async def require_format(
    store: NodeReader,
    resource: str,
    definition: Mapping[str, Any],
    previous: Mapping[str, Any] | None = None,
) -> None:
    """Raise ``InvalidInput`` if a definition adds a feature that the stored format lacks."""
    if features := added_features(resource, definition, previous):
        (await UpgradeGuard.load(store)).require(features)
