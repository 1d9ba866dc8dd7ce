"""The command line and the client library show the server's warnings."""

import pytest

from tests.unit.cli.fake_api import Answer, a_job, an_execution, api_fixture
from tocsin.client import Client

api = api_fixture

WARNING = 'ignored in the body: "priority"'


def test_the_command_line_prints_a_warning_each_time(api, capsys):
    api.on("DELETE", "/jobs/old", Answer(status=204, headers={"Tocsin-Warning": WARNING}))
    for _ in range(2):
        assert api.tocsin("jobs", "delete", "old") == 0
        assert capsys.readouterr() == ("deleted old\n", f"warning: DELETE /jobs/old: {WARNING}\n")


@pytest.mark.parametrize("output", [[], ["--json"]])
@pytest.mark.parametrize(
    ("command", "method", "path"),
    [
        ("trigger pay --for 2024-03-25", "POST", "/jobs/pay/trigger"),
        ("skip pay", "POST", "/jobs/pay/skip"),
        ("pause pay", "POST", "/jobs/pay/pause"),
        ("update pay --every 1h", "PATCH", "/jobs/pay"),
    ],
)
def test_a_change_of_a_job_prints_the_warning(api, capsys, command, method, path, output):
    body = an_execution() if "trigger" in path else a_job("pay")
    api.on(method, path, Answer(body, headers={"Tocsin-Warning": "this cancels a waiting run"}))
    assert api.tocsin("jobs", *command.split(), *output) == 0
    assert f"warning: {method} {path}: this cancels a waiting run\n" in capsys.readouterr().err


def test_the_client_logs_a_warning_once(api, caplog):
    api.on("DELETE", "/jobs/old", Answer(status=204, headers={"Tocsin-Warning": WARNING}))
    with Client(api.url, key="tcs_x") as client:
        for _ in range(2):
            client.jobs.delete("old")
    assert caplog.messages == [f"DELETE /jobs/old: {WARNING}"]


def test_the_command_line_refuses_a_past_end_of_a_pause_which_the_server_would_drop(api, capsys):
    assert api.tocsin("jobs", "pause", "backup", "--until", "2001-01-01T00:00:00Z") == 2
    assert "--until: must be in the future" in capsys.readouterr().err
