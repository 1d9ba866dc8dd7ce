"""Which run of each parent a child waits for, and when another first parent is advised."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, cron, job
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.dependencies.parent_order import find_better_order, pair_next_run


def chain(*expressions):
    """Return a child that follows the first of the parents a, b, c, and those parents."""
    parents = [job(name, schedule=cron(own)) for name, own in zip("abc", expressions, strict=False)]
    after = tuple(Parent(kind=SubjectKind.JOB, name=parent.name) for parent in parents)
    return replace(parents[0].spec, after=after, inherits_schedule=True), parents


@pytest.mark.parametrize(
    ("expressions", "order"),
    [
        (["0 1 * * *", "30 1 * * *"], "ba"),
        (["30 1 * * *", "0 1 * * *"], None),
        (["0 1 * * *", "0 1 * * *"], None),
        (["0 1 * * *", "0 3 * * *", "0 2 * * *"], "bac"),
        (["0 2 * * *", "0 1 * * *", "0 3 * * *"], "cab"),
        (["30 23 * * *", "30 0 * * *"], "ba"),
        (["30 0 * * *", "30 23 * * *"], None),
        (["0 1 * * 1-5", "30 1 * * 1-5"], "ba"),
        (["0 1 1 * *", "0 1 2 * *"], "ba"),
        (["0 * * * *", "10 * * * *"], "ba"),
        (["0 14 * * *", "0 1 * * *"], None),
        # Another frequency would change how often the child runs.
        (["0 * * * *", "30 1 * * *"], None),
        (["0 1 * * *", "30 * * * *"], None),
        (["0 1 * * *", "30 1 * * 0"], None),
        (["0 1 * * *", "30 1 * * *", "0 0 * * 0"], "bac"),
    ],
)
def test_the_parent_that_runs_last_is_advised_as_the_first(expressions, order):
    found = find_better_order(*chain(*expressions), NOW)
    assert (found and "".join(parent.name for parent in found.after)) == order


def test_a_child_with_its_own_schedule_or_a_hidden_parent_gets_no_advice():
    spec, parents = chain("0 1 * * *", "30 1 * * *", "0 2 * * *")
    assert find_better_order(replace(spec, inherits_schedule=False), parents, NOW) is None
    assert find_better_order(spec, [*parents[:2], None], NOW) is None


def test_the_pairing_skips_the_first_night_in_which_a_child_waits_for_new_parents():
    spec, parents = chain("0 1 * * *", "30 1 * * *")
    midnight = (NOW // DAY + 1) * DAY
    parents = [replace(parent, updated_at=midnight) for parent in parents]
    run = midnight + DAY + HOUR
    assert pair_next_run(spec, parents, midnight) == (run, [run, run - DAY + 30 * MINUTE])
