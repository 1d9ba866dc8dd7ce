"""``monitored`` around Celery tasks. ``apply`` runs and retries them with the worker's tracer."""

import pytest
from celery import Celery
from celery.exceptions import Ignore, Reject

from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.tables import table
from tocsin import monitored

app = Celery("shop", broker="memory://", set_as_current=False)
RETRIES = {"autoretry_for": (OSError,), "dont_autoretry_for": (PermissionError,), "max_retries": 2}
LOGGED_RETRY = ["started", "log"]


@pytest.fixture(autouse=True)
def _wait_for_reports(monkeypatch):
    monkeypatch.setattr("tocsin.client.reporting.REPORT_TIMEOUT", WAIT_TIMEOUT)


@pytest.fixture
def run(node, admin):
    """Run a function as a monitored task; return the reports and the monitor's health changes."""

    def run(name, function, **options):
        work = monitored(name, client=admin)(function)
        task = app.task(name=name, bind=True, shared=False, **RETRIES, **options)(work)
        task_id = task.apply().id
        reports = node.get(f"/monitors/{name}/reports")["items"][::-1]
        assert {report["run"] for report in reports} == {task_id}
        changes = node.get(f"/monitors/{name}/transitions")["items"][::-1]
        return [report["status"] for report in reports], [change["health"] for change in changes]

    return run


def retry(task):
    raise task.retry(exc=ValueError("busy"))


def raising(error):
    def function(_):
        raise error

    return function


@pytest.mark.slow
@pytest.mark.parametrize(("name", "first"), [("retry", retry), ("auto", raising(OSError("busy")))])
def test_a_retry_that_succeeds_raises_no_alert(run, name, first):
    def work(task):
        if not task.request.retries:
            first(task)

    assert run(name, work) == ([*LOGGED_RETRY, "started", "succeeded"], ["up"])


@table(
    ("name", "work", "options", "retries"),
    {
        "explicit retries run out": ("retries-used-up", retry, {}, 2),
        "automatic retries run out": ("autoretries-used-up", raising(OSError("busy")), {}, 2),
        "the task's own limit applies": (
            "own-limit",
            raising(OSError("busy")),
            {"retry_kwargs": {"max_retries": 1}},
            1,
        ),
        "an unlisted error is final": ("other-error", raising(KeyError("a")), {}, 0),
        "an excluded error is final": ("excluded-error", raising(PermissionError("a")), {}, 0),
        "a rejected task is not retried": ("rejected", raising(Reject("a")), {}, 0),
    },
)
def test_the_last_attempt_fails_the_run(run, name, work, options, retries):
    expected = [*LOGGED_RETRY * retries, "started", "failed"]
    assert run(name, work, **options) == (expected, ["up", "down"])


def test_an_ignored_task_succeeds(run):
    assert run("ignored", raising(Ignore())) == (["started", "succeeded"], ["up"])


def test_a_requeued_task_has_no_result_yet(run):
    assert run("requeued", raising(Reject("busy", requeue=True))) == (LOGGED_RETRY, ["up"])


def test_a_task_that_is_called_directly_is_not_retried(admin):
    work = monitored("direct", client=admin)(raising(OSError("busy")))
    with pytest.raises(OSError, match="busy"):
        app.task(name="direct", bind=True, shared=False, **RETRIES)(work)()
    assert admin.monitors.get("direct").health == "down"


def test_each_call_within_a_task_is_a_run(admin):
    step = monitored("steps", client=admin, failures=2)(raising(KeyError("a")))

    @app.task(shared=False)
    def steps():
        for _ in range(2):
            with pytest.raises(KeyError):
                step(None)

    steps.apply(throw=True)
    assert admin.monitors.get("steps").health == "down"
