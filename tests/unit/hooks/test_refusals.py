"""The record of the deliveries that a trigger URL has refused."""

import pytest

from tests.support.build import NOW
from tocsin.domain.hooks.refusals import FailureCount, Refusal, RefusalReason, add_failures

EARLY = FailureCount(count=2, first_at=1, last_at=2)
LATE = FailureCount(count=3, first_at=5, last_at=6)
BOTH = FailureCount(count=5, first_at=1, last_at=6)
INVALID = Refusal(job_id="deploy", reason=RefusalReason.INVALID, detail="no ref", at=NOW)


@pytest.mark.parametrize("order", [(EARLY, LATE), (LATE, EARLY)])
def test_failed_deliveries_add_up_beside_other_refusals(order):
    stored = [INVALID]
    for failures in order:
        stored = add_failures(stored, {"deploy": failures}, NOW)
    assert [refusal.failures for refusal in stored] == [BOTH, None]


def test_failures_that_were_not_reported_remain():
    assert (BOTH.minus(EARLY).count, BOTH.minus(BOTH)) == (3, None)
