"""The four promises hold after every sequence. A failure prints the command that replays it."""

import pytest

from tests.simulation.periods import sequences
from tests.simulation.periods.shapes import SHAPES
from tests.support.scale import scaled

every_shape = pytest.mark.parametrize("shape", SHAPES)


def check(shape, selected, store="sqlite"):
    if report := sequences.report(sequences.run(shape, selected, store), store):
        pytest.fail(report, pytrace=False)


@pytest.mark.exhaustive(except_for=["chain"])
@pytest.mark.slow
@every_shape
def test_the_promises_hold_after_a_failure_and_a_remedy(shape):
    check(shape, sequences.after_openings(shape))


@pytest.mark.exhaustive(except_for=["diamond", "payday"])
@pytest.mark.slow(except_for=["diamond"])
@every_shape
def test_the_promises_hold_after_long_sequences(shape):
    check(shape, [sequences.seeded(shape, seed) for seed in range(scaled(10))])


@pytest.mark.exhaustive
@every_shape
def test_the_promises_hold_after_a_failure_and_two_remedies(shape):
    check(shape, sequences.after_openings(shape, 2))


@pytest.mark.exhaustive
@every_shape
def test_the_promises_hold_after_any_two_steps(shape):
    check(shape, sequences.every_sequence(shape, 2))


@pytest.mark.exhaustive
@pytest.mark.parametrize("store", ["postgres", "replicated"])
@every_shape
def test_the_promises_hold_on(store, shape):
    check(shape, [sequences.seeded(shape, seed) for seed in range(2)], store)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("shape", "steps"),
    [
        ("chain", "skip:load,pause:dump,period"),
        ("standby", "fail:ship,kill:backup,period"),
        ("standby", "pause:backup,break:backup,all-downstream:backup,resume,pause:backup"),
        ("diamond", "fail:root,edit:time,outage,all-downstream:left,edit:time"),
        ("child-windows", "break:sync,outage,edit:time,incident"),
        ("standby", "pause:backup,report:succeeded,backfill:backup"),
        ("windows", "fail:sync,fail:export,break:sync,retry-oldest:sync,repair:sync"),
        ("windows", "fail:export,break:sync,all:sync,kill:sync,retry:export"),
        ("windows", "fail:sync,fail:sync,retry-oldest:sync,retry:sync"),
        ("windows", "break:sync,trigger:sync,outage"),
        ("windows", "skip:sync,fail:sync,period"),
        ("windows", "fail:export,pause:sync,fail:export,downstream:sync"),
        ("windows", "pause:sync,edit:time,fail:sync,edit:time,all:sync"),
        ("windows", "skip:sync,break:sync,outage,incident"),
        ("default-windows", "pause:sync,fail:sync,outage,for:sync,incident"),
        ("default-windows", "pause:sync,fail:export,trigger:export,fail:sync,trigger:export"),
        ("windows", "break:sync,edit:time,skip:sync,slow:sync,trigger:sync"),
        ("default-windows", "pause:sync,break:sync,slow:export,trigger:sync,edit:time"),
        ("default-windows", "period,pause:sync,edit:time,break:sync,fail:sync"),
    ],
)
def test_the_promises_hold_after(shape, steps):
    check(shape, [tuple(steps.split(","))])
