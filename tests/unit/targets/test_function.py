"""The `function` target outside a running node."""

from msgspec.structs import replace

from tests.support import build
from tocsin.domain.alerts.detection.job_signals import overrun_signal
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.schedule import Cron, Schedule
from tocsin.domain.targets.function import FunctionTarget


def test_function_that_exceeds_its_timeout_by_a_minute_is_an_overrun():
    target = FunctionTarget.from_json({"function": "shop/close", "timeout": "10m"})
    spec = JobSpec(schedule=Schedule(kind=Cron(expression="@yearly")), target=target)
    job, limit = replace(build.job(), spec=spec), build.NOW + 11 * 60_000
    assert overrun_signal(job, build.NOW, AlertPolicy(), limit) is None
    assert overrun_signal(job, build.NOW, AlertPolicy(), limit + 1).trouble == "overrun"


def test_credentials_of_a_route_are_redacted():
    route = {"function": "a/b", "path": "/?token=hunter2", "headers": {"Authorization": "hunter2"}}
    stored = FunctionTarget.from_json(route).to_json()
    assert route.items() <= stored.items()
    assert "hunter2" not in str(FunctionTarget.redact(stored))
