"""Deliveries that a trigger URL refused. They alert, because many senders never repeat one."""

from enum import StrEnum
from typing import Final, assert_never

from msgspec.structs import replace

from tocsin.domain.components.problem import DELIVERY_INVALID, DELIVERY_REFUSED, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job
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


class Refusal(Value, frozen=True, kw_only=True):
    """The latest refusal of one reason at a job's trigger URL."""

    job_id: str
    reason: RefusalReason
    detail: str
    """The response's error message, without anything from the delivery."""
    at: Millis


def refusal_problem(refusal: Refusal, job: Job) -> Problem:
    """Describe a refusal as a problem of the job's trigger URL."""
    kind = DELIVERY_INVALID if refusal.reason is RefusalReason.INVALID else DELIVERY_REFUSED
    problem = kind.problem(
        job.name,
        namespace=job.namespace,
        cause=f"The trigger URL has refused a delivery: {refusal.detail}",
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
    assert_never(reason)
