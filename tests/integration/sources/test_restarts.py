"""A deploy of a real scheduler raises no alert, whether or not it begins its intervals anew."""

import time

import pytest

from tests.support.processes.process import wait_until

pytestmark = [pytest.mark.needs("linux", "redis"), pytest.mark.slow]

EVERY = 24


@pytest.mark.parametrize(
    ("kind", "schedule_file"),
    [
        ("apscheduler", ""),
        pytest.param("beat", "", marks=pytest.mark.exhaustive),
        pytest.param("beat", "kept", marks=pytest.mark.exhaustive),
    ],
)
def test_a_restart_late_in_an_interval_is_quiet(site, kind, schedule_file):
    env = {"EVERY": EVERY, "GRACE": "4s", "SCHEDULE_FILE": schedule_file}
    runs = 2 if kind == "apscheduler" else 1  # Its program also runs a one-off job at each start.
    old = site.start(kind, "added", **env)
    site.wait_for_runs("healthy", runs)
    ran_at = time.monotonic()
    wait_until(lambda: time.monotonic() > ran_at + EVERY / 2, "half of the interval has passed")
    old.terminate()
    old.wait()
    restarted_at = time.monotonic()
    site.schedule(kind, "added", **env)
    site.wait_for_runs("healthy", runs)
    assert (time.monotonic() - restarted_at > EVERY) is not bool(schedule_file)
    site.wait_for_health(added="up")
    site.assert_no_alert()
