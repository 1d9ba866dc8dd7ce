"""``exit`` in ``retry.on`` retries a command that has failed, and ``command_timeout`` a timeout."""

import pytest

from tests.api.runners.commands import lab, quick

__all__ = ["lab", "quick"]

FAILED = {"exit_code": 3}
DATE = {"fire_time": "2026-01-01"}
TIMED_OUT = {"exit_code": 0, "stopped": "timeout"}


@pytest.mark.parametrize(
    ("on", "reports", "state"),
    [
        pytest.param(["exit_status"], [FAILED], "pending", id="an exit status"),
        pytest.param(["exit_status"], [{"signal": "SIGKILL"}], "pending", id="a crash"),
        pytest.param(["exit_status", "timeout"], [TIMED_OUT], "failed", id="no timeout"),
        pytest.param(["exit"], [FAILED], "pending", id="exit is the same"),
        pytest.param(["exit", "timeout"], [TIMED_OUT], "failed", id="exit has no timeout"),
        pytest.param(["command_timeout"], [TIMED_OUT], "pending", id="a timeout if asked"),
        pytest.param(["command_timeout"], [FAILED], "failed", id="only a timeout"),
        pytest.param(["exit", "command_timeout"], [FAILED, TIMED_OUT], "pending", id="both"),
        pytest.param(["command_timeout"], [TIMED_OUT, FAILED], "failed", id="one of both"),
        pytest.param(["exit_status"], [FAILED, FAILED], "pending", id="two hosts failed"),
        pytest.param(["exit_status"], [FAILED, TIMED_OUT], "failed", id="the last host timed out"),
        pytest.param(["exit_status"], [TIMED_OUT, FAILED], "failed", id="the first host timed out"),
    ],
)
async def test_a_command_that_timed_out_is_repeated_only_if_asked(quick, on, reports, state):
    runners = [await quick.runner(f"db-{number}") for number in range(len(reports))]
    await quick.job({"all_runners": len(runners) > 1}, retry={"on": on})
    execution = await quick.trigger()
    for runner, report in zip(runners, reports, strict=True):
        await runner.send(await runner.start(), "result", **report)
    assert (await quick.outcome(execution))[0] == state


@pytest.mark.parametrize("order", [1, -1], ids=["the first host", "the last host"])
async def test_a_timeout_needs_a_check_although_another_host_has_not_started(quick, order):
    runners = [await quick.runner(f"db-{number}") for number in range(2)]
    await quick.job({"all_runners": True}, delivery="at_most_once", track="every")
    await quick.api.ask("POST", "/api/v1/jobs/export/trigger", status=202, json=DATE)
    await quick.fire()
    for runner, report in zip(runners, [TIMED_OUT, {"error": "not allowed"}][::order], strict=True):
        await runner.send(await runner.start(), "result", **report)
    (entry,) = (await quick.api.get("/api/v1/undone"))["items"]
    assert entry["period"]["status"] == "check"
