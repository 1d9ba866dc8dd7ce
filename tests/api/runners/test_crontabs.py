"""The server's part in ``tocsin runner adopt``; ``tests/project/hosts`` runs the whole command."""

import tomllib

import pytest

from tests.api.harness import JOBS
from tests.api.runners.commands import RUNNERS, lab, quick
from tests.api.runners.schedules import CRONTAB_HOST

__all__ = ["lab", "quick"]


@pytest.fixture
async def runner(lab):
    runner = await lab.runner("db-1")
    await lab.api.ask("PATCH", f"{RUNNERS}/db-1", json={"allow_schedules": True}, status=200)
    return runner


async def convert(runner, text, **host):
    return (await runner.post("crontab", json=CRONTAB_HOST | host | {"text": text}))["lines"]


def settings(line):
    return tomllib.loads(line["table"])["commands"][line["command"]]


async def test_each_line_gets_a_command_or_a_reason_and_nothing_is_stored(lab, runner):
    text = "@reboot /opt/warm\n# comment\n0 2 * * * /opt/backup\n0 5 * * * /opt/report $OPTIONS\n"
    boot, backup, report = await convert(runner, text, taken=["backup"])
    assert (boot["number"], boot["command"]) == (1, "")
    assert (backup["number"], backup["obstacle"]) == (3, "")
    assert backup["command"].startswith("backup-")
    assert settings(backup)["env"] == {"LANG": "C.UTF-8"}
    assert settings(backup)["overlap"] == "allow"
    assert (report["command"], "--set OPTIONS" in report["obstacle"]) == ("report", True)
    assert (await lab.api.get(JOBS))["items"] == []


@pytest.mark.slow
@pytest.mark.parametrize(("cronie", "zone"), [(False, "Europe/Berlin"), (True, "Asia/Tokyo")])
async def test_cron_tz_applies_only_if_the_cron_of_the_host_follows_it(runner, cronie, zone):
    (line,) = await convert(runner, "CRON_TZ=Asia/Tokyo\n0 2 * * * /opt/a\n", cronie=cronie)
    assert settings(line)["schedule"]["timezone"] == zone


@pytest.mark.slow
async def test_the_watchers_script_is_adopted_as_the_shell_that_it_starts(runner):
    (line,) = await convert(runner, "SHELL=/usr/local/lib/tocsin/bin/bash\n0 2 * * * /opt/a\n")
    assert settings(line)["shell"] == "/bin/bash"


async def test_an_invalid_line_keeps_a_whole_system_crontab_in_cron(runner):
    valid, _ = await convert(runner, "0 2 * * * root /opt/a\n61 2 * * * root /opt/b\n", user="")
    assert "because of line 2" in valid["obstacle"]


@pytest.mark.slow
async def test_conversion_is_refused_without_permission_or_past_the_limit(lab, runner):
    await runner.post("crontab", json=CRONTAB_HOST | {"text": "@daily a\n" * 2_001}, status=422)
    await (await lab.runner("db-2")).post("crontab", json=CRONTAB_HOST | {"text": ""}, status=403)


async def test_check_confirms_only_a_job_that_is_stored_as_sent(lab, runner):
    async def stored(cron):
        body = {"schedules": {"backup": {"schedule": {"cron": cron}}}}
        return (await runner.post("check", json=body))["stored"]

    assert await stored("@daily") == {}
    poll = {"capacity": 0, "wait": 0, "schedules": {"backup": {"schedule": {"cron": "@daily"}}}}
    await runner.post("poll", json=runner.host | poll)
    assert (await stored("@daily"), await stored("@hourly")) == ({"backup": "active"}, {})
    await lab.api.ask("POST", f"{JOBS}/db-1.backup/pause", status=200)
    assert await stored("@daily") == {"backup": "paused"}


@pytest.mark.slow
async def test_many_commands_cannot_each_get_a_copy_of_many_variables(runner):
    variables = "".join(f"A{number}=1\n" for number in range(101))
    assert len(await convert(runner, variables + "@daily a\n" * 100)) == 100
    body = CRONTAB_HOST | {"text": variables + "@daily a\n" * 101}
    await runner.post("crontab", json=body, status=422)
