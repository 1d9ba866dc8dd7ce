"""What `watch` accepts and imports, and how it names monitors."""

import subprocess
import sys

import pytest
from apscheduler.schedulers.background import BackgroundScheduler
from hypothesis import example, given
from hypothesis import strategies as st

from tocsin import watch
from tocsin.client.sources.apscheduler_entries import assign_keys
from tocsin.client.sources.runs import monitor_name
from tocsin.domain.sources import names


@pytest.mark.slow
@given(st.text(min_size=1, max_size=120) | st.text("ab.-_ A", min_size=1, max_size=120))
@example("a" * 95)
@example("a" * 96)
def test_client_and_server_give_a_monitor_the_same_name(key):
    assert monitor_name("shop", key) == names.monitor_name("shop", key)


@pytest.mark.slow
def test_neither_library_is_imported_until_it_is_used():
    code = "import sys; from tocsin.client import watch; print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert {"celery", "apscheduler", "django", "redbeat"}.isdisjoint(modules)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"name": "My shop"}, "name: 'My shop' must have"),
        ({"exclude": "a*"}, "must be a list of patterns"),
        ({"follow_children": True}, "only Celery"),
        ({"interval": 0}, "interval: 0 must be from 1 to 600"),
        ({"cron": "0 2 * * *"}, "leave the schedule out"),
        ({"scheduler": "shop"}, "str is neither a Celery application"),
    ],
)
def test_a_wrong_argument_is_named(arguments, message):
    with pytest.raises((TypeError, ValueError), match=message):
        watch(**{"scheduler": BackgroundScheduler(), "name": "shop", **arguments})


def test_an_invalid_address_is_only_logged(monkeypatch, caplog):
    monkeypatch.setenv("TOCSIN_SERVER", "ftp://")
    watch(BackgroundScheduler(), "shop")
    assert "nothing is reported" in caplog.text


def test_jobs_with_generated_ids_keep_their_keys_over_restarts():
    def keys(regions):
        scheduler = BackgroundScheduler()
        jobs = [scheduler.add_job(print, "interval", args=[name], hours=1) for name in regions]
        assigned = assign_keys(jobs)
        return {job.args[0]: assigned[job.id] for job in jobs}

    assert keys(["eu", "us"]) == keys(["us", "eu"]) == {"eu": "print", "us": "print #2"}
