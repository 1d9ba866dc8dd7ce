"""From a crontab to an alarm: the commands with a real server."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import (
    KEY,
    Receiver,
    Tocsin,
    clean_environment,
    tocsin_command,
    wait_until,
)
from tocsin.cli.main import run

CRONTAB = """\
*/5 * * * * echo fine
@daily echo begun; echo disk full >&2; exit 3
@reboot true
"""


def test_a_crontab_is_watched(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    server = Tocsin(tmp_path).start()
    try:
        address = f"http://127.0.0.1:{server.port}"
        monkeypatch.chdir(tmp_path)
        monkeypatch.setattr("sys.argv", tocsin_command())
        monkeypatch.setenv("TOCSIN_SERVER", address)
        monkeypatch.setenv("TOCSIN_KEY", KEY)
        (tmp_path / "crontab").write_text(CRONTAB)
        assert run(["discover", "crontab", "--host", "web1"]) == 0
        (tmp_path / "monitors.yaml").write_text(capfd.readouterr().out)
        assert run(["apply", "-f", "monitors.yaml"]) == 0
        assert capfd.readouterr().out.endswith("3 created\n")
        assert run(["apply", "-f", "monitors.yaml"]) == 0
        assert capfd.readouterr().out.endswith("3 unchanged\n")
        assert run(["discover", "crontab", "--host", "web1", "--tables"]) == 0
        setting, *lines = capfd.readouterr().out.splitlines()
        assert setting == f"TOCSIN_SERVER={address}"
        environment = clean_environment(
            {"TOCSIN_SERVER": address, "TOCSIN_KEY": KEY, "XDG_STATE_HOME": str(tmp_path / "state")}
        )
        for line, status in zip(lines, (0, 3, 0), strict=True):
            command = line[line.index(tocsin_command()[0]) :]
            done = subprocess.run(
                ["sh", "-c", command], env=environment, stderr=subprocess.STDOUT, check=False
            )
            assert done.returncode == status
        found = {one["name"]: one for one in server.get("/monitors")["items"]}
        assert {name: one["health"] for name, one in found.items()} == {
            "web1-echo-fine": "up",
            "web1-echo-begun": "down",
            "web1-true": "up",
        }
        assert found["web1-echo-begun"]["error"] == "exit status 3: disk full"
        assert not (tmp_path / "state").exists(), "nothing had to be kept"
        capfd.readouterr()
        assert run(["monitors", "output", "web1-echo-begun"]) == 0
        assert capfd.readouterr().out == "begun\ndisk full\n"
    finally:
        server.close()


@pytest.mark.slow
def test_a_call_that_hangs_is_told_and_looked_at(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    def said(*words: str) -> str:
        assert run(list(words)) == 0
        return " ".join("".join(capfd.readouterr()).split())

    receiver = Receiver(tmp_path)
    server = Tocsin(tmp_path, env={"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8"})
    hangs = {"url": receiver.url("/slow?ms=300000"), "timeout": "10m"}
    slack = {"token": "xoxb-1-a", "channel": "#ops", "api_url": receiver.url("/")}
    file = {
        "channels": [
            {"name": "ops", "kind": "webhook", "settings": {"url": receiver.url()}},
            {"name": "room", "kind": "slack", "settings": slack, "default": False},
        ],
        "rules": [{"name": "slow", "longest_run": "1s", "channels": ["ops"]}],
        "silences": [{"name": "move", "when": {"tags": ["db"]}, "reason": "[red]disks"}],
        "boards": [{"name": "night", "channel": "room", "enabled": False}],
        "jobs": [{"name": "pay", "schedule": {"every": "1d"}, "target": hangs}],
    }
    try:
        server.start()
        monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{server.port}")
        monkeypatch.setenv("TOCSIN_KEY", KEY)
        (tmp_path / "all.json").write_text(json.dumps(file))
        said("apply", "-f", str(tmp_path / "all.json"))
        server.post("/jobs/pay/trigger", expect=202)
        wait_until(lambda: "ops webhook yes arrived" in said("channels", "list"), "the delivery")
        shown = said("incidents", "show", "1")
        assert shown.startswith("Incident 1 open, warning")
        assert "Channels ops Job pay Problem running too long" in shown
        assert said("rules", "list").endswith("slow all ops longest run 1s")
        assert said("silences", "list").endswith("move tag:db active nothing [red]disks")
        assert said("boards", "list").endswith("night (off) room 00:00-24:00 UTC all")
        made = said("monitors", "create", "backup", "--every", "1h", "--channel", "opps")
        assert "there is no channel 'opps'" in made
        due = server.post("/monitors/backup/reports", {"status": "succeeded"}, expect=202)["due_at"]
        coming = json.loads(said("monitors", "preview", "backup", "--json"))["items"]
        assert coming[0]["fire_time"] == due
    finally:
        receiver.close()
        server.close()
