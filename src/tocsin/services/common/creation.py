"""What the apply of a file decides about a new resource, besides its definition."""

from typing import NamedTuple

from tocsin.domain.instant import Millis, parse_instant


class Creation(NamedTuple):
    """Applies only if saving a resource creates it, and then in the same transaction."""

    id: str | None = None
    """The ``Resource.id`` from the plan, which the owner's record already has."""
    paused: bool = False

    @property
    def time(self) -> Millis | None:
        """The creation time of a resource that has no other id."""
        return None if self.id is None else parse_instant(self.id)


UNPLANNED = Creation()
