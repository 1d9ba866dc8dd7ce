"""A command that waits outlasts an outage of the server, up to a limit."""

import httpx
import pytest

from tests.support.tables import table
from tests.unit.cli.fake_api import (
    EXECUTION_ID,
    JOB_ID,
    Answer,
    an_execution,
    api_fixture,
    problem,
)

api = api_fixture

RUN, JOB = f"/executions/{EXECUTION_ID}", f"/jobs/{JOB_ID}"
PENDING = an_execution("pending", finished_at=None, attempts=[])
STEP = {"job_id": JOB_ID, "job_name": "bill", "backfill_id": "b", "periods": 1}
LINK = STEP | {"handles": None, "execution_id": None, "status": "in_progress"}
CHAIN = {"jobs": [LINK], "not_awaited": [], "period": "p", "backfill": None, "finished": False}
BACKFILL = {"id": "b", "state": "succeeded", "children": []}
BACKFILLS = {f"GET {JOB}/backfills": [{"items": [BACKFILL]}]}
REPAIR = {"steps": [STEP], "remaining_total": 0, "under_way": [], "more": False}
BATCH = {"items": [STEP], "left_out": [], "starts": [], "next_cursor": None, "as_of": "now"}
OUTPUT = {"items": [], "more": False, "next_offset": 1, "state": "claimed"}

COMMANDS = {
    "trigger": (
        "jobs trigger bill --wait",
        {"POST /jobs/bill/trigger": [PENDING], f"GET {RUN}": [an_execution()]},
        f"tocsin runs show {EXECUTION_ID}",
    ),
    "retry": (
        f"runs retry {EXECUTION_ID} --wait",
        {f"POST {RUN}/retry": [PENDING], f"GET {RUN}": [an_execution()]},
        f"tocsin runs show {EXECUTION_ID}",
    ),
    "chain": (
        "jobs trigger bill --downstream --wait",
        {
            "POST /jobs/bill/chain/trigger": [CHAIN],
            f"GET {JOB}/chain/progress": [CHAIN | {"finished": True, "done": True}],
        },
        "tocsin runs list",
    ),
    "backfill": (
        f"jobs backfill {JOB_ID} --from 2026-12-01 --wait",
        {f"POST {JOB}/backfills": [BACKFILL], **BACKFILLS},
        f"tocsin jobs backfill {JOB_ID}",
    ),
    "repair": (
        "jobs repair bill --wait",
        {
            "POST /jobs/bill/repairs": [REPAIR],
            **BACKFILLS,
            "POST /jobs/bill/repairs:preview": [REPAIR],
        },
        "tocsin jobs backfill bill",
    ),
    "bulk repair": (
        "jobs repair --name bill --yes --wait",
        {"POST /undone/repairs:preview": [BATCH], "POST /undone/repairs": [BATCH], **BACKFILLS},
        "tocsin jobs backfill bill",
    ),
    "drain": (
        "runners drain db --wait",
        {"POST /runners/db/drain": [{"running": [STEP]}], "GET /runners/db": [{"running": []}]},
        "tocsin runners show db",
    ),
    "logs": (
        f"runs logs {EXECUTION_ID} --follow",
        {f"GET {RUN}/output": [OUTPUT, OUTPUT | {"state": "succeeded"}]},
        f"tocsin runs show {EXECUTION_ID}",
    ),
}
"""For each: its words, the server's answers, and the command that shows the work."""


@pytest.fixture
def command(api, monkeypatch):
    """Run a command whose requests fail, after the first ``good``, so many ``times`` each."""
    clock = [0.0]
    monkeypatch.setattr("time.monotonic", lambda: clock[0])
    monkeypatch.setattr("time.sleep", lambda seconds: clock.append(clock.pop() + seconds * 60))
    send = httpx.Client.request

    def command(words, answers, *, times, good=None):
        for route, bodies in answers.items():
            api.on(*route.split(), *bodies)
        good, failed = (2 if "--yes" in words else 1) if good is None else good, []

        def request(*args, **options):
            if len(api.asked) >= good and failed.count(len(api.asked)) < times:
                failed.append(len(api.asked))
                raise httpx.ConnectError("refused")
            return send(*args, **options)

        monkeypatch.setattr(httpx.Client, "request", request)
        return api.tocsin(*words.split(), "--json")

    return command


@table(("words", "answers", "look"), COMMANDS)
def test_the_wait_outlasts_a_restart_and_starts_nothing_twice(
    api, command, capfd, words, answers, look
):
    assert command(words, answers, times=3) == 0
    assert api.calls() == [route for route, bodies in answers.items() for _ in bodies]
    assert "connection refused; retrying" in capfd.readouterr().err


@table(("words", "answers", "look"), COMMANDS)
def test_a_long_outage_ends_the_wait_and_says_where_the_work_is(
    command, capfd, words, answers, look
):
    assert command(words, answers, times=1_000) == 3
    said = " ".join(capfd.readouterr().err.split())
    assert "The work goes on" in said
    assert f"`{look}`" in said


def test_a_server_that_is_down_from_the_start_is_reported_at_once(api, command):
    words, answers, _ = COMMANDS["trigger"]
    assert (command(words, answers, times=1, good=0), api.calls()) == (3, [])


@table(
    ("answer", "status"),
    {
        "a server that is stopping comes back": (problem(503, "Unavailable"), 0),
        "a proxy answers in its place": (Answer("<h1>Bad gateway</h1>", 502, "text/html"), 0),
        "some proxies do so in JSON": (Answer({"message": "no upstream"}, 502), 0),
        "a run that is gone stays so": (problem(404, "Not found"), 4),
        "so does a revoked key": (problem(401, "Unauthorized"), 6),
    },
)
def test_only_an_outage_is_waited_out(command, answer, status):
    words, answers, _ = COMMANDS["trigger"]
    assert command(words, answers | {f"GET {RUN}": [answer, an_execution()]}, times=0) == status
