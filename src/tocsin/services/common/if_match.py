"""Conditional changes: the versions that a request's ``If-Match`` header accepts."""

from dataclasses import dataclass

from tocsin.domain.errors import Conflict

MAX_ATTEMPTS = 10
"""Maximum number of attempts to save a resource during concurrent edits."""


@dataclass(frozen=True, kw_only=True, slots=True)
class VersionCondition:
    """A condition on the version of a resource, as ``If-Match`` states it."""

    versions: frozenset[int] | None
    """Accepted versions; ``None`` accepts any existing resource."""

    def matches(self, version: int) -> bool:
        """Return whether the version is accepted."""
        return self.versions is None or version in self.versions


def require_version(match: VersionCondition | None, name: str, version: int | None) -> None:
    """Raise ``Conflict`` unless a resource's version satisfies the ``If-Match`` condition.

    ``version`` is ``None`` if the resource does not exist.
    """
    if match is None or (version is not None and match.matches(version)):
        return
    reason = (
        "does not exist; omit If-Match to create it"
        if version is None
        else f"has changed and is now at version {version}; read it again and retry"
    )
    raise Conflict(f"{name[:100]!r} {reason}", code="version_mismatch")
