"""When a monitor that is down without an incident alerts again."""

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tests.support.monitors.monitors import Watching
from tocsin.domain.alerts.detection.monitor_signals import rebuild_down_signal


def rebuild(watching, *, left_at=0, now=NOW + DAY):
    return rebuild_down_signal(watching.monitor, watching.state, left_at, now)


def test_a_one_off_failure_alerts_for_a_day():
    failed = Watching(build.at(NOW), at=NOW - HOUR).fail(NOW)
    assert rebuild(failed).trouble == "failed"
    assert rebuild(failed, now=NOW + DAY + 1) is None


def test_a_monitor_that_has_recovered_meanwhile_does_not_alert():
    assert rebuild(Watching().fail(NOW).succeed(NOW + 9)) is None


def test_a_manual_close_holds_until_the_next_miss_and_during_a_run():
    watching = (
        Watching(every(DAY), longest_run=HOUR, grace=MINUTE).start(NOW, "dead").look(NOW + HOUR)
    )
    closed_at = NOW + 2 * HOUR
    assert rebuild(watching, left_at=closed_at).at == closed_at + DAY + MINUTE
    assert rebuild(watching.start(NOW + DAY, "live"), left_at=closed_at) is None
    assert rebuild(watching.cancel(NOW + DAY), left_at=closed_at).at == NOW + 2 * DAY + MINUTE
