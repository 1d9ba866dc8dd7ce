"""What the watcher says about the files in /etc."""

import pytest

from tocsin.standalone.cron import crontabs, refusals
from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.watch import cron_entries
from tocsin.standalone.watch.settings import Settings


@pytest.fixture
def crontab(tmp_path, monkeypatch):
    """The only crontab of a Debian host whose root is ``tmp_path``."""
    path = tmp_path / "crontab"
    path.touch()
    monkeypatch.setattr(cron_entries, "Path", lambda *parts: tmp_path / "/".join(parts)[1:])
    monkeypatch.setattr(cron_entries, "find_crontabs", lambda: [HostCrontab(str(path))])
    for module in (cron_entries, crontabs, refusals):
        monkeypatch.setattr(module, "is_cronie", lambda: False)
    monkeypatch.setattr(cron_entries, "is_packaged", lambda _: False)
    return path


@pytest.mark.parametrize(
    "command", ["PGPASSWORD=hunter2 pg_dump", "/opt/backup hunter2", "dump hunter2"]
)
def test_a_line_without_its_user_sends_no_password(crontab, command):
    crontab.write_text(f"@daily {command}\n")
    [entry] = cron_entries.CronEntries(Settings(), {}).read()
    assert "hunter2" not in entry.key


@pytest.mark.parametrize("pattern", ["/etc/cron.daily/helper.py", "*/helper.*"])
def test_a_script_that_run_parts_ignores_is_a_problem(crontab, pattern):
    daily = crontab.parent / "etc/cron.daily"
    daily.mkdir(parents=True)
    for name in ("backup.sh", "helper.py", "prune", "prune.dpkg-old"):
        (daily / name).touch(0o755)
    lines = cron_entries.CronEntries(Settings(exclude=[pattern]), {})
    [entry] = lines.read()
    assert entry.fields["description"].endswith("such as prune")
    assert lines.problems == ["/etc/cron.daily/backup.sh: cron ignores a file with this name"]


def test_a_monitor_says_that_its_line_hides_failures(crontab):
    crontab.write_text("@daily root dump | gzip\n")
    [entry] = cron_entries.CronEntries(Settings(), {}).read()
    assert entry.fields["description"].endswith("its '|' hides a failure of the command before it")


def test_a_description_has_the_file_line_schedule_and_job(crontab):
    crontab.write_text("# Billing\n0 2 * * * root bundle exec rake bill:all TOKEN=hunter2\n")
    [entry] = cron_entries.CronEntries(Settings(), {}).read()
    assert entry.fields["description"] == f'{crontab}, line 2, schedule "0 2 * * *": rake bill:all'
