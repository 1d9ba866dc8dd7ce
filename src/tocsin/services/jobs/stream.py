"""Job creation from an unbounded stream.

Jobs that arrive during a write form the next batch, which bounds memory and shares commits. Jobs
fail independently.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    InvalidInput,
    NotFound,
    StoreError,
)
from tocsin.domain.instant import Millis
from tocsin.domain.value import Value
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.jobs.batches import BulkJobParser
from tocsin.services.jobs.creation import JobCreator
from tocsin.store.port import JobView, NewJob
from tocsin.store.port.write_cost import MAX_WRITE_COST, divide_by_cost, write_cost

CLOCK_REFRESH: Millis = 500
"""How often the current time used for validation is refreshed."""

MAX_KEY_LENGTH = 200
"""Characters of an idempotency key: the number of each line is added to it."""

OPERATION = "jobs.create_line"


@dataclass(frozen=True, kw_only=True, slots=True)
class ReplayedJob:
    """A job that was already created by an earlier request with the same idempotency key."""

    view: JobView


JobOrError: TypeAlias = NewJob | Exception
"""A valid new job or its error."""
Outcome: TypeAlias = NewJob | ReplayedJob | Exception
"""A created job, a replayed job or an error."""


class StreamLine(Value, frozen=True, kw_only=True):
    """One line of a streamed job import, with the result of validating its job definition."""

    number: int
    checked: JobOrError
    keyed: IdempotencyKey | None = None


def _line_cost(line: StreamLine) -> int:
    return write_cost(line.checked) if isinstance(line.checked, NewJob) else 0


def _fail_valid_lines(lines: Sequence[StreamLine], failure: StoreError) -> list[Outcome]:
    return [failure if isinstance(line.checked, NewJob) else line.checked for line in lines]


class JobStream:
    """Validates and stores a stream of job definitions.

    Each job's idempotency key is the stream's key plus the line number, so an interrupted stream
    can be resent without creating duplicates.
    """

    def __init__(
        self,
        creation: JobCreator,
        *,
        namespace: str,
        now: Callable[[], Millis],
        key: str | None,
    ) -> None:
        """Raise ``InvalidInput`` if the idempotency key is malformed or too long."""
        if key is not None and len(key) > MAX_KEY_LENGTH:
            raise InvalidInput.of(
                "Idempotency-Key",
                f"must be at most {MAX_KEY_LENGTH} characters, for a stream",
                "too_long",
            )
        IdempotencyKey.for_request(namespace, OPERATION, key, None)
        self._creation = creation
        self._validator = creation.validator
        self._namespace = namespace
        self._now = now
        self._key = key
        self._read_at = now()
        self._reader: BulkJobParser = self._validator.new_parser(self._read_at)

    async def validate(
        self, numbered: Sequence[tuple[int, object]], generations: dict[str, int] | None = None
    ) -> list[StreamLine]:
        """Validate job definitions, each given with its line number in the stream.

        ``generations`` is passed to the ``ParentFinder``.
        """
        now = self._now()
        if now - self._read_at >= CLOCK_REFRESH:
            self._read_at = now
            self._reader = self._validator.new_parser(now)
        parents = (
            self._validator.new_parent_finder(generations) if generations is not None else None
        )
        items = [data for _, data in numbered]
        checked = await self._validator.validate_many(self._reader, items, parents)
        key = self._key
        if key is None:
            return [
                StreamLine(number=number, checked=result)
                for (number, _), result in zip(numbered, checked, strict=True)
            ]
        return [
            self._with_idempotency_key(
                StreamLine(number=number, checked=result), data, f"{key}:{number}"
            )
            for (number, data), result in zip(numbered, checked, strict=True)
        ]

    async def store(self, lines: Sequence[StreamLine]) -> Sequence[Outcome]:
        """Store the valid jobs and return each line's result or error, in order."""
        outcomes: list[Outcome] = []
        for part in divide_by_cost(lines, _line_cost, MAX_WRITE_COST):
            stored = await self._store_part(part)
            outcomes += stored
            if failure := next((error for error in stored if isinstance(error, StoreError)), None):
                return outcomes + _fail_valid_lines(lines[len(outcomes) :], failure)
        return outcomes

    async def _store_part(self, lines: Sequence[StreamLine]) -> Sequence[Outcome]:
        now = self._now()
        if self._key is None:
            fresh = [line.checked for line in lines if isinstance(line.checked, NewJob)]
            failure = await self._store_atomically(fresh, now)
            if failure is None:
                return [line.checked for line in lines]
            if isinstance(failure, StoreError):
                return _fail_valid_lines(lines, failure)
        return await self._store_each(lines, now)

    async def _store_atomically(self, fresh: Sequence[NewJob], now: Millis) -> Exception | None:
        """Store jobs in one transaction; return the error instead of raising it."""
        if not fresh:
            return None
        try:
            await self._creation.store_atomically(fresh, now)
        except (InvalidInput, Conflict, CapacityExceeded, StoreError) as error:
            return error
        return None

    async def _store_each(self, lines: Sequence[StreamLine], now: Millis) -> Sequence[Outcome]:
        outcomes: list[Outcome] = []
        todo = [(line.checked, line.keyed) for line in lines if isinstance(line.checked, NewJob)]
        stored = iter(await self._creation.store_each(todo, now))
        for line in lines:
            checked = line.checked
            if isinstance(checked, NewJob):
                outcome = next(stored)
                if outcome is None:
                    outcomes.append(checked)
                elif isinstance(outcome, JobView):
                    outcomes.append(ReplayedJob(view=outcome))
                else:
                    outcomes.append(outcome)
            elif line.keyed is not None and isinstance(checked, InvalidInput):
                outcomes.append(await self._replay_or_return_error(line.keyed, checked))
            else:
                outcomes.append(checked)
        return outcomes

    async def _replay_or_return_error(self, keyed: IdempotencyKey, error: InvalidInput) -> Outcome:
        try:
            return ReplayedJob(view=await self._creation.replay_job_or_raise(keyed, error))
        except (InvalidInput, NotFound, Conflict, StoreError) as failure:
            return failure

    def _with_idempotency_key(self, line: StreamLine, data: object, key: str) -> StreamLine:
        try:
            return replace(
                line, keyed=IdempotencyKey.for_request(self._namespace, OPERATION, key, data)
            )
        except InvalidInput as error:  # nested too deep to be compared
            return replace(line, checked=error)
