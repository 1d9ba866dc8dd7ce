"""``discover``, the watcher and the runner's ``adopt`` agree on which crontabs cron reads."""

import pytest

from tocsin.cli.discover import sources
from tocsin.cli.main import run
from tocsin.standalone.adopt import obstacles
from tocsin.standalone.adopt.command_files import Origin
from tocsin.standalone.adopt.drift import Cron
from tocsin.standalone.cron import crontabs, refusals
from tocsin.standalone.watch import cron_entries
from tocsin.standalone.watch.settings import Settings

LINE = "@daily root /opt/backup"
NAMES = ("backup", "backup.disabled", "backup.rpmnew", "backup.sh", "backup~", ".placeholder")


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A Debian host whose root is ``tmp_path``, where owners and modes are as cron wants them."""
    (tmp_path / "etc/cron.d").mkdir(parents=True)
    for name in NAMES:
        (tmp_path / "etc/cron.d" / name).write_text(f"{LINE}\n")
    monkeypatch.setattr(crontabs, "ROOT", tmp_path)
    monkeypatch.setattr(sources, "command_output", lambda *_: "")
    monkeypatch.setattr(obstacles, "is_cron_running", lambda: True)
    for module in (refusals, obstacles):
        monkeypatch.setattr(module, "find_refusal", lambda *_: "")
    for module in (cron_entries, obstacles):
        monkeypatch.setattr(module, "is_packaged", lambda _: False)
    use_cronie(monkeypatch, is_cronie=False)
    return tmp_path


def use_cronie(monkeypatch, *, is_cronie):
    for module in (crontabs, refusals, cron_entries):
        monkeypatch.setattr(module, "is_cronie", lambda: is_cronie)


@pytest.mark.parametrize(
    ("is_cronie", "names"),
    [(False, ["backup"]), (True, ["backup", "backup.disabled", "backup.sh"])],
)
def test_every_command_finds_the_files_that_cron_reads(host, monkeypatch, is_cronie, names):
    use_cronie(monkeypatch, is_cronie=is_cronie)
    found = crontabs.find_crontabs()
    moved = Origin(found[0], LINE, staged=False, siblings=())
    watched = cron_entries.CronEntries(Settings(), {}).read()
    assert {
        "discover": [table.title for table in sources.local_crontabs()],
        "watch": [entry.place for entry in watched if entry.place.startswith(str(host))],
        "adopt": [
            table.name for table in found if not obstacles.find_obstacle(table, LINE, named=False)
        ],
        "drift": [table.name for table, _ in Cron.read().find_duplicates(moved)],
    } == {
        command: [f"{host}/etc/cron.d/{name}" for name in names]
        for command in ("discover", "watch", "adopt", "drift")
    }


def test_an_ignored_file_gets_a_warning_unless_it_is_a_backup(host, capsys):
    warning = f"{host}/etc/cron.d/backup.sh: cron ignores a file with this name"
    list(sources.local_crontabs())
    assert capsys.readouterr().err == f"Warning: {warning}\n"
    lines = cron_entries.CronEntries(Settings(), {})
    lines.read()
    assert [problem for problem in lines.problems if str(host) in problem] == [warning]


def test_a_named_file_is_read_with_a_warning(host, capsys):
    assert run(["discover", f"{host}/etc/cron.d/backup.disabled", "--host", "web1"]) == 0
    shown = capsys.readouterr()
    assert "name: web1-backup" in shown.out
    assert "cron ignores a file in cron.d with a name like backup.disabled" in shown.err


@pytest.mark.parametrize(("uid", "users"), [(0, ["ann"]), (1_000, [])])
def test_discover_reads_the_crontabs_of_other_users_only_as_root(host, monkeypatch, uid, users):
    monkeypatch.setattr("os.geteuid", lambda: uid)
    for name in ("var/spool/cron/crontabs/ann", "etc/crontab"):
        (host / name).parent.mkdir(parents=True, exist_ok=True)
        (host / name).write_text(f"{LINE}\n")
    assert [
        (table.title, table.edit, table.has_user_column) for table in sources.local_crontabs()
    ] == [
        *((f"crontab of {user}", f"crontab -u {user} -e", False) for user in users),
        *((str(host / name),) * 2 + (True,) for name in ("etc/crontab", "etc/cron.d/backup")),
    ]
