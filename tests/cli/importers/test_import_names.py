"""Imported names stay with their entries, and two entries never become one job or credential."""

import itertools
import re

import pytest

from tests.cli.importers.importing import convert_fixture, move_fixture, runner_file_fixture, units  # noqa: F401

BACKUPS = ["0 1 * * * /opt/backup.sh /var\n", "0 3 * * 0 /opt/backup.sh /home\n"]
CALLS = ["0 1 * * * curl https://a.example/bill\n", "0 3 * * 0 curl https://b.example/bill\n"]


def names_by_schedule(result):
    return {one["schedule"]["cron"]: one["name"] for one in result.jobs + result.monitors}


@pytest.mark.parametrize("lines", [BACKUPS, CALLS], ids=["monitors", "jobs"])
def test_names_do_not_depend_on_the_order_or_on_a_further_line(convert, lines):
    before = names_by_schedule(convert("".join(lines)))
    assert len(set(before.values())) == 2
    for order in itertools.permutations([*lines, lines[0].replace("0 1", "5 5")]):
        result = convert("".join(order))
        assert names_by_schedule(result).items() > before.items()
    for monitor in result.monitors:
        assert f"--monitor {monitor['name']} --" in result.text


@pytest.mark.parametrize("lines", [BACKUPS, CALLS], ids=["monitors", "jobs"])
def test_the_names_of_an_earlier_import_are_kept_and_not_reused(convert, tmp_path, lines):
    first = convert(lines[0])
    (plain,) = names_by_schedule(first).values()
    assert plain in {"backup", "bill"}
    assert "pass --existing FILE" in convert("".join(lines)).text
    (tmp_path / "first.yaml").write_text(first.output)
    option = ("--existing", str(tmp_path / "first.yaml"))
    added = names_by_schedule(convert(lines[1] + lines[0], *option))
    assert added["0 1 * * *"] == plain != added["0 3 * * 0"]
    second = convert(lines[1], *option)
    assert names_by_schedule(second) == {"0 3 * * 0": added["0 3 * * 0"]}
    assert f"because {plain} exists" in second.text


def test_an_existing_file_that_the_shell_has_emptied_is_refused(convert, tmp_path):
    (tmp_path / "out.yaml").touch()
    result = convert(CALLS[0], "--existing", str(tmp_path / "out.yaml"))
    assert (result.status, "is empty" in result.text) == (2, True)


def test_a_line_added_on_top_renames_no_command(move):
    first = move(BACKUPS[0], "--runner", "db")
    second = move(BACKUPS[1] + BACKUPS[0], "--runner", "db")
    third = move("*/5 * * * * /opt/backup.sh /etc\n" + "".join(BACKUPS), "--runner", "db")
    assert names_by_schedule(first) == {"0 1 * * *": "db-backup"}
    for before, after in ((first, second), (second, third)):
        assert all(job in after.jobs for job in before.jobs)
        assert after.commands.items() > before.commands.items()


def test_one_command_in_two_crontabs_becomes_two_jobs(move):
    tables = ["0 1 * * * root /opt/sync.sh\n", "0 13 * * 1-5 root /opt/sync.sh\n"]
    night, noon = (move(table, name=table[2:4]) for table in tables)
    assert night.jobs[0]["name"] != noon.jobs[0]["name"]
    assert "because the runner has another sync" in noon.text
    again = [move(table, name=table[2:4]) for table in tables]
    assert [one.jobs for one in again] == [night.jobs, noon.jobs]
    assert (again[1].commands, "Warning" in again[1].text) == (noon.commands, False)
    assert "already has line 1 as sync, from" in move(tables[0], name="copy").text


@pytest.mark.parametrize("text", [BACKUPS[0], units("ExecStart=/opt/a\nPrivateTmp=yes")])
def test_blanks_at_the_ends_of_lines_change_nothing(move, text):
    plain, padded = move(text), move(text.replace("\n", "  \n"))
    assert (padded.jobs, padded.commands) == (plain.jobs, plain.commands)


def test_a_command_whose_schedule_is_not_recorded_keeps_its_name_with_a_warning(move, runner_file):
    move("0 1 * * * root /opt/sync.sh\n")
    runner_file.write_text(re.sub(r"#.*\n", "", runner_file.read_text()))
    result = move("0 2 * * * root /opt/sync.sh\n")
    assert list(result.commands) == ["sync"]
    assert "already has the command of line 1, as sync" in result.text


def test_names_in_the_other_files_of_a_runner_are_not_reused(move, runner_file):
    (runner_file.parent / "runner.d").mkdir(parents=True)
    (runner_file.parent / "runner.d/ours.toml").write_text('commands.backup.script = "true"')
    (name,) = move(BACKUPS[0]).commands
    assert re.fullmatch(r"backup-\w{6}", name)


def test_secrets_do_not_swap_when_a_line_is_added_on_top(convert):
    def secrets(*users):
        lines = (f"@daily {user} curl {user}.example/?a=$TOKEN\n" for user in users)
        return {job["target"]["url"] for job in convert("".join(lines), "--user-column").jobs}

    assert secrets("ann", "bob") < secrets("eve", "bob", "ann")
