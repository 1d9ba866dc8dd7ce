"""Values that are cheap to make are frozen, and are copied as data classes are."""

from dataclasses import replace

import pytest

from tests.support.build import NOW, attempt, execution, job
from tocsin.domain.executions.model import Execution, Reason, State, close_execution
from tocsin.domain.jobs.model import JobStatus, mark_completed


def test_a_value_is_replaced_and_not_changed() -> None:
    one = job("a", version=7)
    other = replace(one, name="b")
    assert (one.name, other.name, other.version, other.spec) == ("a", "b", 7, one.spec)
    with pytest.raises(AttributeError):
        one.name = "b"  # type: ignore[misc]
    with pytest.raises(TypeError):
        replace(one, nmae="b")  # type: ignore[call-arg]


def test_ending_an_execution_keeps_its_other_fields() -> None:
    of = job("a")
    live = Execution(
        id=execution(of).id,
        job_id=of.id,
        job_name="a",
        namespace="other",
        job_version=7,
        trigger=execution(of).trigger,
        fire_time=NOW,
        due=NOW + 1,
        state=State.CLAIMED,
        reason=Reason.REQUESTED,
        queued=True,
        available_at=NOW + 2,
        lane=3,
        exact=True,
        owner="inc-a",
        retry_of="another",
        input='{"a":1}',
        skipped_until=NOW + 3,
        skipped_count=4,
        attempts=(attempt(),),
        finished_at=None,
    )
    ended = close_execution(live, State.CANCELLED, Reason.PAUSED, NOW + 5)
    assert ended == replace(
        live,
        state=State.CANCELLED,
        reason=Reason.PAUSED,
        queued=False,
        available_at=None,
        finished_at=NOW + 5,
    )
    assert close_execution(live, State.FAILED, None, NOW, attempts=()).attempts == ()


def test_a_completed_job_differs_by_its_status_alone() -> None:
    one = job("report", namespace="other", version=7, created_at=3, updated_at=5)
    assert mark_completed(one) == replace(one, status=JobStatus.COMPLETED)
