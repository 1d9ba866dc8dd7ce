"""Deliveries that a trigger URL refused. They alert, because many senders never repeat one."""

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Final, assert_never

from msgspec.structs import replace

from tocsin.domain.components.problem import (
    DELIVERIES_UNATTRIBUTED,
    DELIVERY_INVALID,
    DELIVERY_REFUSED,
    Problem,
)
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule.zones import describe_time
from tocsin.domain.value import Value

PROBLEM_LASTS: Final[Millis] = 15 * MINUTE
"""For how long after a refusal its problem stays open."""

_REDELIVER = (
    "Then repeat the refused deliveries from the sender's log; GitHub never does by itself."
)


class RefusalReason(StrEnum):
    """Why a delivery was refused."""

    QUEUE_FULL = "queue_full"
    RATE = "rate"
    SIZE = "size"
    SLOW = "slow"
    INVALID = "invalid"
    FAILED = "failed"
    """Tocsin could not store it, usually because the database was unavailable."""


class FailureCount(Value, frozen=True, kw_only=True):
    """A number of deliveries that could not be stored, and when the first and the last arrived."""

    count: int
    first_at: Millis
    last_at: Millis

    def plus(self, other: FailureCount | None) -> FailureCount:
        """Return the sum, over the time range of both."""
        if other is None:
            return self
        return FailureCount(
            count=self.count + other.count,
            first_at=min(self.first_at, other.first_at),
            last_at=max(self.last_at, other.last_at),
        )

    def minus(self, part: FailureCount) -> FailureCount | None:
        """Return what remains without a part, if anything, over the same time range."""
        return replace(self, count=self.count - part.count) if self.count > part.count else None

    def __str__(self) -> str:
        first, last = describe_time(self.first_at, "UTC"), describe_time(self.last_at, "UTC")
        if self.count == 1:
            return f"1 delivery at {last}"
        return f"{self.count:,} deliveries from {first} to {last}"


class Refusal(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The latest refusal of one reason at a job's trigger URL."""

    job_id: str
    reason: RefusalReason
    detail: str
    """The response's error message, without anything from the delivery."""
    at: Millis
    failures: FailureCount | None = None
    """Set for the reason ``FAILED``, whose ``at`` is when it was reported."""


def add_failures(
    stored: Sequence[Refusal], by_job: Mapping[str, FailureCount], now: Millis
) -> list[Refusal]:
    """Return the refusals with further failed deliveries, which add to a job's earlier ones."""
    totals, kept = dict(by_job), []
    for refusal in stored:
        if refusal.failures is not None and refusal.job_id in totals:
            totals[refusal.job_id] = totals[refusal.job_id].plus(refusal.failures)
        else:
            kept.append(refusal)
    added = [
        Refusal(
            job_id=job_id,
            reason=RefusalReason.FAILED,
            detail=f"{failures}, which Tocsin could not store",
            at=now,
            failures=failures,
        )
        for job_id, failures in totals.items()
    ]
    return added + kept


def unattributed_problem(node_name: str, failures: FailureCount) -> Problem:
    """Describe failed deliveries whose URLs a node had no room to remember."""
    return DELIVERIES_UNATTRIBUTED.problem(
        node_name,
        cause=f"The node has refused {failures}, to too many trigger URLs to tell which are valid",
        remedy=f"Look for the source of the unknown URLs in your proxy's log. {_REDELIVER}",
        since=failures.first_at,
    )


def refusal_problem(refusal: Refusal, job: Job) -> Problem:
    """Describe a refusal as a problem of the job's trigger URL."""
    kind = DELIVERY_INVALID if refusal.reason is RefusalReason.INVALID else DELIVERY_REFUSED
    refused = refusal.detail if refusal.failures else f"a delivery: {refusal.detail}"
    problem = kind.problem(
        job.name,
        namespace=job.namespace,
        cause=f"The trigger URL has refused {refused}",
        remedy=f"{_advise(refusal.reason, job.name)} {_REDELIVER}",
        since=refusal.at,
    )
    return replace(problem, tags=job.spec.tags)


def _advise(reason: RefusalReason, name: str) -> str:
    match reason:
        case RefusalReason.QUEUE_FULL:
            return (
                f"Find out with `tocsin jobs show {name}` why its runs are slow or stuck, or let "
                "them run in parallel with `overlap: allow` and a pool."
            )
        case RefusalReason.RATE:
            return (
                "Subscribe to fewer events or, if you do not know the sender, replace the URL with "
                f"`tocsin jobs trigger-url {name} --new`."
            )
        case RefusalReason.SIZE:
            return "Have the sender leave out what the job does not need, or raise TOCSIN_MAX_BODY."
        case RefusalReason.SLOW:
            return "Check the network and any proxy between the sender and Tocsin."
        case RefusalReason.INVALID:
            return "Correct the job's `params`, or subscribe only to the events that have them."
        case RefusalReason.FAILED:
            return (
                "The nodes' logs have the cause, usually a database outage. Check the job's "
                "history, because a delivery may have been stored without a confirmation."
            )
    assert_never(reason)
