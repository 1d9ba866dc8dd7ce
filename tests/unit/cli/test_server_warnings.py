"""The command line and the client library show the server's warnings."""

from tests.unit.cli.fake_api import Answer, api_fixture
from tocsin.client import Client

api = api_fixture

WARNING = 'ignored in the body: "priority"'


def test_the_command_line_prints_a_warning_each_time(api, capsys):
    api.on("DELETE", "/jobs/old", Answer(status=204, headers={"Tocsin-Warning": WARNING}))
    for _ in range(2):
        assert api.tocsin("jobs", "delete", "old") == 0
        assert capsys.readouterr() == ("deleted old\n", f"warning: DELETE /jobs/old: {WARNING}\n")


def test_the_client_logs_a_warning_once(api, caplog):
    api.on("DELETE", "/jobs/old", Answer(status=204, headers={"Tocsin-Warning": WARNING}))
    with Client(api.url, key="tcs_x") as client:
        for _ in range(2):
            client.jobs.delete("old")
    assert caplog.messages == [f"DELETE /jobs/old: {WARNING}"]


def test_the_command_line_refuses_a_past_end_of_a_pause_which_the_server_would_drop(api, capsys):
    assert api.tocsin("jobs", "pause", "backup", "--until", "2001-01-01T00:00:00Z") == 2
    assert "--until: must be in the future" in capsys.readouterr().err
