"""Which of the processes with a runner's key is that runner."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tests.unit.runners.fleet import runner
from tocsin.domain.runners.instances import admit_instance, clone_hosts
from tocsin.domain.runners.model import RunnerHost

ORIGINAL, COPY = (RunnerHost(hostname=name, instance=name) for name in ("original", "copy"))
CLONED = [(ORIGINAL, 0), (COPY, 0), (ORIGINAL, MINUTE), (COPY, MINUTE)]


def after_polls(*polls):
    known = runner("db")
    for host, delay in polls:
        known = replace(known, instances=admit_instance(known, host, NOW + delay))
        if known.instances.holder == host.instance:
            known = replace(known, host=host, last_seen_at=NOW + delay)
    return known


def test_an_upgraded_runner_keeps_its_key():
    assert (
        after_polls((replace(ORIGINAL, instance="", version="0.2.0"), 0), (ORIGINAL, 1)).host
        == ORIGINAL
    )


@pytest.mark.parametrize(("absence", "holder"), [(DAY - 1, ORIGINAL), (DAY, COPY)])
def test_a_clone_can_take_over_only_after_a_day_of_absence(absence, holder):
    polls = [(ORIGINAL, MINUTE + absence), (COPY, 2 * DAY), (COPY, 2 * DAY + MINUTE)]
    assert after_polls(*CLONED, *polls).host == holder


@pytest.mark.parametrize(("waited", "holder"), [(9 * SECOND, ORIGINAL), (10 * SECOND, COPY)])
def test_a_rival_that_was_gone_is_no_clone_and_waits_anew(waited, holder):
    assert after_polls(*CLONED[:3], (COPY, HOUR), (COPY, HOUR + waited)).host == holder


@pytest.mark.parametrize(("silence", "hosts"), [(2 * MINUTE - 1, ["copy"]), (2 * MINUTE, [])])
def test_a_clone_is_reported_while_it_polls(silence, hosts):
    assert clone_hosts(after_polls(*CLONED), NOW + MINUTE + silence) == hosts


@pytest.mark.parametrize(
    ("version", "is_too_old"),
    [
        pytest.param("0.8.3", True, id="before the oldest"),
        pytest.param("0.9.0", False, id="the oldest"),
        pytest.param("0.10.0", False, id="two digits"),
        pytest.param("1.0.0", False, id="next major"),
        pytest.param("", False, id="unknown"),
    ],
)
def test_a_runner_before_0_9_0_is_too_old(version, is_too_old):
    assert RunnerHost(version=version).is_too_old == is_too_old
