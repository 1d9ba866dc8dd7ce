"""The order in which a claim takes due work, and which of it counts as overdue."""

import pytest

from tests.support.build import NOW, claim_request, execution, job
from tocsin.store.sql.claims.candidates import find_overdue, order_candidates


def candidates(due, *, exact=False):
    """A timer for each job, a millisecond apart, and the jobs by id."""
    return [(NOW + late, of.id, exact, None) for late, of in enumerate(due)], {
        of.id: of for of in due
    }


@pytest.mark.parametrize(
    ("exact", "limits", "first"),
    [
        (False, {"limit": 20}, 0),
        (False, {"limit": 19}, -1),
        (False, {"exact_limit": 19}, 0),
        (True, {"limit": 19}, 0),
        (True, {"exact_limit": 19}, -1),
    ],
)
def test_the_newest_work_goes_first_only_if_its_kind_exceeds_its_limit(exact, limits, first):
    found, by_id = candidates([job() for _ in range(20)], exact=exact)

    assert order_candidates(found[::-1], claim_request(**limits), by_id)[0] == found[first]


def test_timers_and_runs_of_each_yielding_namespace_go_last():
    (x, y, z), by_id = candidates(due := [job(namespace=name) for name in "xyz"])
    run = execution(due[1], NOW - 1)
    pending = run.due, run.id, False, run

    assert order_candidates([z, y, x, pending], claim_request(yielding=frozenset("xy")), by_id) == [
        z,
        pending,
        x,
        y,
    ]


@pytest.mark.parametrize(("more", "delay"), [(True, 50), (False, 100)])
def test_overdue_work_is_listed_oldest_first_without_queued_runs(more, delay):
    found, by_id = candidates([a := job(), b := job()])
    runs = execution(b, NOW - 1), execution(b, NOW - 2, queued=True)
    found += [(run.due, run.id, False, run) for run in runs]

    assert find_overdue(found, by_id, NOW + delay, more=more) == [(NOW - 1, b), (NOW, a)]
