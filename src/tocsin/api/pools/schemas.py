"""Response schemas for pools."""

from typing import Annotated, TypeAlias

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import DurationText, Instant, page_schema
from tocsin.domain.pools.model import WaitReason

ThrottledUntil: TypeAlias = Annotated[
    Instant | None,
    Field(description="Until when a 429 response with `Retry-After` holds back the pool."),
]


class PoolOut(TypedDict):
    """A pool's concurrency and rate limits, and its current use. A null limit does not apply."""

    name: str
    description: str
    concurrency: int | None
    rate: str | None
    burst: Annotated[int | None, Field(description="null: the default for the rate.")]
    max_wait: DurationText
    expire_after: DurationText | None
    paused: Annotated[bool, Field(description="Paused by a user; saving the pool keeps this.")]
    held_until: ThrottledUntil
    running: Annotated[int, Field(description="Executions that hold a slot.")]
    waiting: int
    waiting_since: Annotated[Instant | None, Field(description="When the longest wait began.")]
    version: int
    created_at: Instant
    updated_at: Instant


PoolList = page_schema("PoolList", PoolOut, "All pools, by name.")


class PoolPurgeOut(TypedDict):
    """The result of purging a pool's backlog."""

    purged: Annotated[int, Field(description="Executions that were cancelled.")]


class PoolEntryOut(TypedDict):
    """An execution that holds a slot of a pool, or waits for one."""

    execution_id: str
    job_id: str
    job_name: str
    since: Annotated[Instant, Field(description="When it got its slot, or began to wait.")]


class PoolQueueOut(TypedDict):
    """The executions that are running in a pool, and those that will start next."""

    running: list[PoolEntryOut]
    waiting: list[PoolEntryOut]


class PoolWaitOut(TypedDict):
    """Why an execution is waiting in a pool, and its position in the queue."""

    pool: str
    reason: WaitReason
    description: Annotated[str, Field(description="The reason in words.")]
    since: Instant
    held_until: ThrottledUntil
    position: Annotated[int, Field(description="Its place in the queue, from 1.")]
    holders: Annotated[
        list[PoolEntryOut],
        Field(description="Up to 10 executions that hold a slot, if the key may read them."),
    ]
