"""A log report gives the cause of a run that cannot start."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, cron
from tests.support.monitors.monitors import Watching
from tocsin.domain.monitors.state import ReportStatus

DUE = NOW + 2 * HOUR


def blocked(watching, run="b"):
    return watching.hear(ReportStatus.LOG, DUE + MINUTE, run=run, error="no such image")


@pytest.mark.parametrize("has_run", [False, True])
def test_a_miss_shows_why_the_run_could_not_start(has_run):
    watching = Watching(cron("0 2 * * *"))
    if has_run:
        watching.succeed(NOW + MINUTE, "a")
    [signal] = blocked(watching).look(DUE + 2 * HOUR).signals
    assert signal.error == "no such image"


def test_an_overrun_shows_why_a_retry_could_not_start():
    watching = Watching(cron("0 2 * * *"), longest_run=HOUR).start(DUE, "b")
    [signal] = blocked(watching).look(DUE + 2 * HOUR).signals
    assert signal.error == "a run did not end within 1h; no such image"


def test_a_run_that_starts_after_all_leaves_no_cause_for_a_later_miss():
    watching = blocked(Watching(cron("0 2 * * *"))).succeed(DUE + 2 * MINUTE, "b")
    assert [signal.error for signal in watching.look(DUE + DAY + 2 * HOUR).signals] == [None]


@pytest.mark.parametrize("run", ["", "a"])
def test_a_log_of_no_run_or_of_an_ended_one_is_no_cause(run):
    watching = blocked(Watching(cron("0 2 * * *")).succeed(NOW + MINUTE, "a"), run)
    assert [signal.error for signal in watching.look(DUE + 2 * HOUR).signals] == [None]
