"""What ``incidents show`` says of an alert that has not been sent."""

from tests.support.processes.process import KEY, Tocsin, wait_until
from tocsin.cli.main import run


def test_a_subject_says_when_its_alert_is_sent(tmp_path, monkeypatch, capfd):
    server = Tocsin(tmp_path).start()
    try:
        monkeypatch.setenv("TOCSIN_KEY", KEY)
        settings = {"url": "https://hooks.example.com/ops"}
        server.post("/channels", {"name": "ops", "kind": "teams", "settings": settings})
        monitor = server.post("/monitors", {"name": "backup"})
        server.post("/monitors/backup/silence", {"duration": "1h"})
        server.client.post(f"{monitor['ping_url']}/fail").raise_for_status()
        wait_until(lambda: server.get("/incidents")["items"], "the incident has opened")
        assert run(["incidents", "show", "1", "--server", f"http://127.0.0.1:{server.port}"]) == 0
    finally:
        server.close()
    before, _, after = " ".join(capfd.readouterr().out.split()).partition("An alert is sent at")
    assert before.endswith("Alert ")
    assert "if it is still down after the silence." in after
