"""The outcome for each entry of a list, and the loop that produces them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import batched
from typing import NamedTuple

from tocsin.domain.errors import REFUSALS, Conflict, TocsinError
from tocsin.domain.instant import Millis
from tocsin.domain.periods.held_work import PausedRuns

CONCURRENCY = 16


@dataclass(frozen=True, kw_only=True, slots=True)
class Changed[T]:
    """A job or monitor after its change; in a dry run or after its deletion, as it was before."""

    subject: T
    is_changed: bool = True
    warnings: Sequence[str] = ()
    owes_times: bool = False
    """Whether the pause of a job includes scheduled times that go on the list of undone work."""
    paused_runs: PausedRuns | None = None


class PauseNote(NamedTuple):
    """When the pause of a job or monitor began, and the reason that was given."""

    since: Millis
    note: str | None


type Outcomes[T] = dict[str, Changed[T] | TocsinError]
"""The result or the refusal for each name or id."""


async def try_each[T](
    refs: Iterable[str], act: Callable[[str], Awaitable[T]]
) -> dict[str, T | TocsinError]:
    """Act once on each name or id. A ``StoreError`` ends the request, which is safe to repeat."""
    outcomes: dict[str, T | TocsinError] = {}
    for part in batched(dict.fromkeys(refs), CONCURRENCY, strict=False):
        found = await asyncio.gather(*map(act, part), return_exceptions=True)
        for ref, outcome in zip(part, found, strict=True):
            if isinstance(outcome, REFUSALS):
                outcomes[ref] = outcome.without_frames()
            elif isinstance(outcome, BaseException):
                raise outcome
            else:
                outcomes[ref] = outcome
    return outcomes


def needs_force(reason: str) -> Conflict:
    """Build the refusal of an entry that a list changes only with ``force``."""
    return Conflict(reason, code="needs_force")


CREATED_PAUSED = "was created paused, as by an import, so something else may still do its work"
PAUSED_BY_FILE = "is paused by a file; remove the pause there"
NOT_PAUSED_IN_BULK = "was not paused by a bulk pause"
