"""A real node reports a channel that rejects its alerts, and delivers them after the repair."""

import pytest

from tests.support.channels.slack import TOKEN, fake_slack
from tests.support.processes.process import KEY, Tocsin, wait_until
from tocsin.cli.main import run

TRACEBACK = (
    'Traceback (most recent call last):\n  File "a.py", line 1\n'
    "OSError: cannot reach postgres://app:hunter2@db/app"
)


@pytest.fixture
def server(tmp_path):
    node = Tocsin(tmp_path, env={"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8"}).start()
    yield node
    node.close()


@pytest.mark.slow
@pytest.mark.parametrize("repair", ["save", "test"])
def test_a_repaired_channel_receives_what_is_still_down(server, monkeypatch, capfd, repair):
    def status():
        assert run(["status", "--server", f"http://127.0.0.1:{server.port}"]) == 0
        return " ".join(capfd.readouterr().out.split())

    def posted_alerts():
        slack.now += 1  # The mock's rate limit follows its own clock.
        return [post.seen for post in slack.ops.read if "backup" in post.seen]

    monkeypatch.setenv("TOCSIN_KEY", KEY)
    assert "no channel is enabled" in status()
    with fake_slack() as slack:
        settings = {"token": TOKEN, "channel": "#ops", "api_url": slack.url}
        channel = {"name": "ops", "kind": "slack", "settings": settings}
        slack.ops.joined = False
        server.post("/channels", channel)
        monitor = server.post("/monitors", {"name": "backup"})
        server.client.post(f"{monitor['ping_url']}/fail", content=TRACEBACK).raise_for_status()
        wait_until(lambda: server.get("/alerting")["undeliverable_count"], "the alert has failed")
        assert "no working channel for incident 1 channel ops is failing: Slack" in status()
        assert server.get("/incidents/1")["undeliverable"]
        assert "tocsin_incidents_undeliverable 1.0" in server.client.get("/metrics").text

        slack.ops.joined = True
        if repair == "save":
            assert server.client.put("/api/v1/channels/ops", json=channel).json()["version"] == 1
        else:
            server.post("/channels/ops/test", expect=200)
        (alert,) = wait_until(posted_alerts, "it is posted")
        assert "OSError: cannot reach postgres://app:***@db/app" in alert
        assert "hunter2" not in alert + str(server.get("/incidents/1"))
        wait_until(lambda: "Alerts" not in status(), "the warnings have ended")
        assert "tocsin_incidents_undeliverable 0.0" in server.client.get("/metrics").text


def test_an_all_clear_says_that_it_covers_only_one_namespace(server, monkeypatch, capfd):
    def notes(*words):
        assert run([*words, "--server", f"http://127.0.0.1:{server.port}"]) == 0
        return " ".join(capfd.readouterr().err.split())

    monkeypatch.setenv("TOCSIN_KEY", KEY)
    assert notes("incidents", "list") == "no incident is open"
    server.post("/monitors?namespace=pay", {"name": "backup"})
    for command in (["status"], ["incidents", "list"]):
        assert "`tocsin namespaces` shows all" in notes(*command)
        assert "there is no namespace pya" in notes(*command, "--namespace", "pya")
        assert "namespace" not in notes(*command, "--namespace", "pay")
