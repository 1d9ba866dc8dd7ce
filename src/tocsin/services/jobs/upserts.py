"""Bulk creation or replacement of jobs by name."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import batched
from typing import Annotated, Any, NamedTuple, Required, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.claims.misfire_and_overlap import build_timer
from tocsin.domain.errors import REFUSALS, InvalidInput
from tocsin.domain.jobs.model import Job, JobStatus, same_json
from tocsin.pacing import cooperatively
from tocsin.services.common.creation import Creation
from tocsin.services.common.ids import looks_like_uuid
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.validation import STRICT, require_object
from tocsin.services.jobs.creation_validation import BATCH_SLICE
from tocsin.services.jobs.dependencies import sort_parents_first
from tocsin.services.jobs.replacements import Replacement, divide_unrelated, replace_jobs
from tocsin.services.jobs.schemas import JobIn
from tocsin.services.jobs.service import JobService
from tocsin.services.jobs.stream import StreamLine
from tocsin.services.jobs.writer import job_fields
from tocsin.store.port import JobView, NewJob
from tocsin.store.port.write_cost import divide_by_cost

CONCURRENCY = 16
"""Of the jobs that need a transaction of their own, how many are saved at the same time."""

LOADED_BYTES = 1_048_576
"""The stored definitions that are in memory at once. They can take 20 times as much."""

_OPAQUE_FIELDS = frozenset({"target.body", "target.headers", "metadata"})
"""Fields that are compared as a whole."""


class JobPutIn(JobIn, total=False):
    """A job to create or replace by its name."""

    name: Required[str]  # type: ignore[misc]  # optional in JobIn, required here
    if_version: Annotated[
        int | None,
        Field(ge=0, description="Only if the job has this version; 0: only if it does not exist."),
    ]


@with_config(STRICT)
class BatchPutIn(TypedDict):
    """Jobs to create or replace independently."""

    jobs: list[JobPutIn]


class Result(StrEnum):
    """The result of a `PUT` of a job."""

    CREATED = "created"
    UPDATED = "updated"
    UNCHANGED = "unchanged"


@dataclass(frozen=True, kw_only=True, slots=True)
class UpsertedJob:
    """The result of one upsert."""

    result: Result
    job: Job
    changes: Sequence[str] = ()
    """The fields that differ from before, as dotted paths."""
    warnings: Sequence[str] = ()


Outcome: TypeAlias = UpsertedJob | Exception
"""The result or error for one definition."""


class _Put(NamedTuple):
    name: str
    data: dict[str, Any]
    before: Job | None
    version: int | None


class JobUpserter:
    """Creates or replaces jobs by name, skipping unchanged ones.

    Jobs fail independently. A ``StoreError`` aborts the request, which is safe to repeat.
    """

    def __init__(self, jobs: JobService, *, refuse_repeat: bool = False) -> None:
        self._jobs = jobs
        self._refuse_repeat = refuse_repeat
        self._generations: dict[str, int] = {}

    async def put(
        self,
        items: Sequence[object],
        *,
        conditions: bool = True,
        creations: Mapping[str, Creation] = {},
    ) -> Sequence[Outcome]:
        """Create or replace each job, and return the results in order.

        With ``conditions``, ``if_version`` is the required version; 0 means that the job must not
        exist. ``creations`` is by name. Parents are saved first.
        """
        groups, cycles = await sort_parents_first(items)
        outcomes: dict[int, Outcome] = dict(cycles)
        seen: set[str] = set()
        names = [(_item_name(item) or "").lower() for item in items]
        sizes = await self._jobs.measure(names)
        for group in groups:
            for part in divide_by_cost(group, lambda at: sizes.get(names[at], 0), LOADED_BYTES):
                saved = await self._put_group(
                    [items[at] for at in part], seen, conditions, creations
                )
                outcomes.update(zip(part, saved, strict=True))
        return [outcomes[index] for index in range(len(items))]

    async def _put_group(
        self,
        items: Sequence[object],
        seen: set[str],
        conditions: bool,
        creations: Mapping[str, Creation],
    ) -> Sequence[Outcome]:
        existing = await self._jobs.find_by_refs(
            [name for name in map(_item_name, items) if name is not None]
        )
        outcomes: dict[int, Outcome] = {}
        new: list[tuple[int, dict[str, Any]]] = []
        single: dict[int, _Put] = {}
        replacing: dict[str, tuple[int, _Put]] = {}
        async for index, item in cooperatively(enumerate(items)):
            try:
                name, data, version = _read_item(item, conditions=conditions)
                if name in seen:
                    raise InvalidInput.of("name", f"{name[:100]!r} is given twice", "duplicate")
            except InvalidInput as error:
                outcomes[index] = error.without_frames()
                continue
            seen.add(name)
            put = _Put(name, data, before := existing.get(name), version)
            if before is None and version is None and not looks_like_uuid(name):
                new.append((index, data))
            elif before is not None and before.name == name and version in {None, before.version}:
                replacing[name] = index, put
            else:
                single[index] = put
        wanted = [Replacement(existing[name], put.data) for name, (_, put) in replacing.items()]
        for part in divide_unrelated(wanted, lambda wanted: wanted.job):
            outcomes |= await self._replace_part(part, replacing)
        outcomes |= await self._put_singly(single)
        outcomes |= await self._create_new_jobs(new, creations)
        return [outcomes[index] for index in range(len(items))]

    async def _replace_part(
        self, part: Sequence[Replacement], puts: Mapping[str, tuple[int, _Put]]
    ) -> dict[int, Outcome]:
        saved = await replace_jobs(self._jobs, part, refuse_repeat=self._refuse_repeat)
        outcomes: dict[int, Outcome] = {}
        single: dict[int, _Put] = {}
        async for job, _ in cooperatively(part):
            index, put = puts[job.name]
            match saved.get(job.id):
                case None:
                    single[index] = put
                case JobView() as view:
                    outcomes[index] = _replacement_result(job, view.job, view.warnings)
                case Job():
                    outcomes[index] = UpsertedJob(result=Result.UNCHANGED, job=job)
                case error:
                    outcomes[index] = error
        return outcomes | await self._put_singly(single)

    async def _put_singly(self, puts: Mapping[int, _Put]) -> dict[int, Outcome]:
        starting = asyncio.Lock()

        async def take(put: _Put) -> UpsertedJob:
            async with starting:  # One validation per iteration of the event loop.
                await asyncio.sleep(0)
            return await self._put_one(*put)

        outcomes: dict[int, Outcome] = {}
        for part in batched(puts, CONCURRENCY, strict=False):
            found = await asyncio.gather(*(take(puts[at]) for at in part), return_exceptions=True)
            for index, outcome in zip(part, found, strict=True):
                if isinstance(outcome, UpsertedJob):
                    outcomes[index] = outcome
                elif isinstance(outcome, REFUSALS):
                    outcomes[index] = outcome.without_frames()
                else:
                    raise outcome
        return outcomes

    async def _put_one(
        self, name: str, data: dict[str, Any], before: Job | None, version: int | None
    ) -> UpsertedJob:
        match = VersionCondition(versions=frozenset({version})) if version else None
        saved = await self._jobs.put(
            name, data, match=match, only_new=version == 0, refuse_repeat=self._refuse_repeat
        )
        if saved.created or before is None:
            return UpsertedJob(result=Result.CREATED, job=saved.view.job)
        return _replacement_result(before, saved.view.job, saved.view.warnings)

    async def _create_new_jobs(
        self, numbered: Sequence[tuple[int, dict[str, Any]]], creations: Mapping[str, Creation]
    ) -> dict[int, Outcome]:
        """Create jobs in few transactions, or one by one if another request took a job's name."""
        stream = self._jobs.stream()
        lines: list[StreamLine] = []
        for start in range(0, len(numbered), BATCH_SLICE):
            lines += await stream.validate(numbered[start : start + BATCH_SLICE], self._generations)
            await asyncio.sleep(0)
        stored = await stream.store([_apply_creation(line, creations) for line in lines])
        outcomes: dict[int, Outcome] = {}
        for (index, data), outcome in zip(numbered, stored, strict=True):
            if isinstance(outcome, NewJob):
                outcomes[index] = UpsertedJob(result=Result.CREATED, job=outcome.job)
            elif isinstance(outcome, InvalidInput) and outcome.is_name_taken:
                try:
                    outcomes[index] = await self._put_one(data["name"], data, None, None)
                except REFUSALS as error:
                    outcomes[index] = error
            elif isinstance(outcome, REFUSALS):
                outcomes[index] = outcome
            else:
                assert isinstance(outcome, Exception)  # noqa: S101  # no key, so no replay
                raise outcome
        return outcomes


def _apply_creation(line: StreamLine, creations: Mapping[str, Creation]) -> StreamLine:
    new = line.checked
    if not isinstance(new, NewJob) or (creation := creations.get(new.job.name)) is None:
        return line
    job = replace(new.job, id=creation.id or new.job.id)
    timer = new.timer and build_timer(job.id, job.spec, new.timer.fire_at)
    if creation.paused:
        job, timer = replace(job, status=JobStatus.PAUSED), None
    return replace(line, checked=replace(new, job=job, timer=timer))


def _item_name(item: object) -> str | None:
    name = item.get("name") if isinstance(item, dict) else None
    return name if isinstance(name, str) else None


def _read_item(item: object, *, conditions: bool) -> tuple[str, dict[str, Any], int | None]:
    """Return a batch item's job name, definition and required version."""
    item = require_object(item)
    name = item.get("name")
    if name is None:
        raise InvalidInput.of("name", "is required to identify the job", "required")
    if not isinstance(name, str):
        raise InvalidInput.of("name", "must be a string", "type")
    if not conditions or "if_version" not in item:
        return name, item, None
    data = dict(item)
    version = data.pop("if_version")
    if version is not None and (type(version) is not int or version < 0):
        raise InvalidInput.of("if_version", "must be a whole number from 0", "type")
    return name, data, version


def _replacement_result(old: Job, new: Job, warnings: Sequence[str]) -> UpsertedJob:
    """Build the upsert result for an existing job, listing the fields that changed."""
    changes = _changed_fields(old, new)
    if not changes and old.spec.defaults != new.spec.defaults:
        changes = ("defaults",)
    result = Result.UNCHANGED if new.version == old.version else Result.UPDATED
    return UpsertedJob(result=result, job=new, changes=changes, warnings=warnings)


def _changed_fields(old: Job, new: Job) -> tuple[str, ...]:
    before, after = job_fields(old), job_fields(new)
    # Most fields are equal as a whole, which is quicker to see than that each member is.
    same = {name for name in before if same_json(before[name], after.get(name))}
    before, after = (
        dict(_flatten_fields({name: fields[name] for name in fields.keys() - same}))
        for fields in (before, after)
    )
    return tuple(
        name
        for name in sorted(before.keys() | after.keys())
        if not same_json(before.get(name), after.get(name))
    )


def _flatten_fields(value: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, item in value.items():
        field_path = f"{prefix}{name}"
        if isinstance(item, dict) and field_path not in _OPAQUE_FIELDS:
            yield from _flatten_fields(item, f"{field_path}.")
        elif item is not None:
            yield field_path, item
