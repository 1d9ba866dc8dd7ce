"""When a runner sends its schedules, in virtual time, and the size of the single file."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.standalone.single_file import download, single_file
from tocsin.standalone.runner import schedules
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.schedules import (
    MAX_FAILURES,
    REPEAT_INTERVAL,
    RETRY_INTERVAL,
    ScheduleSender,
)

pytestmark = pytest.mark.needs("linux")

BACKUP = "commands.backup = { script = 'true', schedule = '0 2 * * *', overlap = 'skip' }\n"
ACCEPTED = {"allow_schedules": True, "schedule_errors": []}


class Lab:
    def __init__(self, path):
        self.files, self.now = ConfigFiles(path), 1.0

    def write(self, text):
        self.files.path.write_text(text)
        self.files.reload()

    def start(self, text):
        self.write(text)
        self.sender = ScheduleSender(self.files)

    def poll(self, response=ACCEPTED, *, after=0):
        self.now += after
        request = {"wait": 45}
        self.sender.add_to(request)
        if response is None:
            self.sender.on_failure(request, "413")
        else:
            self.sender.on_response(request, response)
        return request


@pytest.fixture
def lab(tmp_path, monkeypatch):
    lab = Lab(tmp_path / "runner.toml")
    monkeypatch.setattr(schedules, "time", SimpleNamespace(monotonic=lambda: lab.now))
    monkeypatch.setattr(schedules, "system_timezone", lambda: "Europe/Berlin")
    return lab


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("'@daily'", {"cron": "@daily", "timezone": "Europe/Berlin"}),
        ("{ cron = '@daily', timezone = 'UTC' }", {"cron": "@daily", "timezone": "UTC"}),
        ("{ oncalendar = 'daily Asia/Tokyo' }", {"oncalendar": "daily Asia/Tokyo"}),
        (
            "{ at = 2031-01-01T00:00:00Z }",
            {"at": "2031-01-01T00:00:00+00:00", "timezone": "Europe/Berlin"},
        ),
    ],
)
def test_a_schedule_is_in_the_hosts_zone_unless_it_names_one(lab, text, sent):
    lab.start(f"commands.a = {{ script = 'x', schedule = {text} }}\ncommands.b.script = 'x'")
    assert lab.poll()["schedules"] == {"a": {"schedule": sent}}


def test_schedules_are_sent_on_change_after_an_outage_and_now_and_then(lab):
    lab.start(BACKUP)
    assert ["schedules" in lab.poll() for _ in range(2)] == [True, False]
    lab.write(BACKUP.replace("skip", "queue"))
    assert lab.poll()["schedules"]["backup"]["overlap"] == "queue"
    lab.poll(None)
    assert ["schedules" in lab.poll() for _ in range(3)] == [False, True, False]
    assert "schedules" in lab.poll(ACCEPTED | {"schedules_pending": True}, after=REPEAT_INTERVAL)
    assert "schedules" in lab.poll()


def test_an_empty_file_retires_its_jobs_and_lets_no_older_node_delete_them(lab):
    lab.start(BACKUP)
    lab.poll()
    lab.write("")
    error = {"command": "", "field": "", "message": "db-1.backup is still scheduled"}
    poll = lab.poll(ACCEPTED | {"schedule_errors": [error]})
    assert poll == {"allow_schedules": True, "schedules": {}, "retire_others": True, "wait": 0}
    assert lab.sender.errors == [error["message"]]


def test_a_command_with_only_after_is_sent(lab):
    lab.start(BACKUP + "commands.upload = { script = 'true', after = ['backup'] }")
    assert lab.poll()["schedules"]["upload"] == {"after": ["backup"]}


def test_refused_schedules_are_reported_and_sent_again(lab):
    lab.start(BACKUP)
    error = {"command": "backup", "field": "target.on_silence", "message": "is wrong"}
    lab.poll(ACCEPTED | {"schedule_errors": [error]})
    assert lab.sender.errors == [f"{lab.files.path}: commands.backup.on_silence: is wrong"]
    lab.poll({}, after=RETRY_INTERVAL)
    assert "the server is too old" in lab.sender.errors[0]
    assert ["schedules" in lab.poll() for _ in range(2)] == [False, True]  # now allowed
    assert lab.sender.errors == []


def test_schedules_that_a_proxy_rejects_do_not_keep_the_runner_from_polling(lab):
    lab.start(BACKUP)
    for _ in range(MAX_FAILURES):
        assert "schedules" in lab.poll(None)
        assert "schedules" not in lab.poll()
    assert lab.poll()["wait"] == RETRY_INTERVAL
    assert "cannot send the schedules: 413" in lab.sender.errors[0]


@pytest.mark.slow
@pytest.mark.needs("python39")
def test_the_single_file_is_under_500_kb_and_needs_under_30_mb(host, node):
    single_file(host.folder, download())
    host.define(**{f"c{n}": {"script": "true", "schedule": "@daily"} for n in range(100)})
    host.start([node.url], node.key)
    assert node.offer("c1").wait()["exit_code"] == 0
    assert len(node.polls[0]["schedules"]) == 100
    status = Path(f"/proc/{host.process.pid}/status").read_text()
    peak = int(status.partition("VmHWM:")[2].split()[0]) * 1_024
    size = Path(host.program[0]).stat().st_size
    print(f"{size=} {peak=}")
    assert (size < 500_000, peak < 30_000_000) == (True, True)
