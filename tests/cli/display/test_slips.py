"""What the command line does about a forgotten quote, a wrong name and a hasty deletion."""

import json
import subprocess

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, tocsin_command

FILES = ["README.md", "notes.txt"]
"""What the shell makes of each star."""

UNQUOTED = [["0", "2", *FILES * 3], FILES * 5, ["*/5", *FILES * 4], ["0", "2", "*", "*", "*"]]


@pytest.mark.parametrize("cron", UNQUOTED)
@pytest.mark.parametrize(
    "command",
    ["jobs create a", "jobs update a", "jobs preview", "monitors create a", "monitors update a"],
)
def test_an_unquoted_cron_expression_is_told_that_it_needs_quotes(shell, command, cron):
    shown = shell.run(*command.split(), "--cron", *cron, "--tz", "UTC", status=2)
    assert '--cron needs quotes around its expression: --cron "0 2 * * *"' in shown
    assert "notes.txt" not in shown


@pytest.mark.parametrize("cron", ["0 2 * * *", "@daily"])
def test_other_extra_arguments_are_not_blamed_on_quotes(shell, cron):
    shown = shell.run("jobs", "create", "a", "--cron", cron, "1", "2", "3", "4", status=2)
    assert "unexpected extra argument" in shown


@pytest.mark.parametrize("before", [[], ["--namespace", "default"]])
def test_exec_says_that_quotes_are_missing_and_still_runs_the_command(before):
    words = [*before, "exec", "--cron", *UNQUOTED[0], "--monitor", "a", "--", "echo", "it ran"]
    ended = subprocess.run(
        [*tocsin_command(), *words],
        env=clean_environment({}),
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT,
        check=False,
    )
    assert (ended.returncode, ended.stdout) == (0, "it ran\n"), ended.stderr
    assert "not reported: --cron needs quotes" in ended.stderr


@pytest.mark.parametrize(("group", "options"), [("jobs", ["--log=hello"]), ("monitors", [])])
def test_update_renames_and_keeps_the_id(shell, group, options):
    for name in ("old", "taken"):
        shell.run(group, "create", name, "--every=1d", *options)
    before = json.loads(shell.run(group, "show", "old", "--json"))
    assert "updated new" in shell.run(group, "update", "old", "--name", "new")
    assert json.loads(shell.run(group, "show", "new", "--json"))["id"] == before["id"]
    shell.run(group, "show", "old", status=4)
    shell.run(group, "update", "new", "--name", "taken", status=5)
    assert "--name" in shell.run(group, "update", "new", "--name", "Not Valid", status=2)
    assert "--name NEW" in shell.run(group, "rename", "new", "newer", status=2)


def test_renaming_a_monitor_says_what_still_uses_the_old_name(shell):
    shell.run("monitors", "create", "old", "--every=1d")
    assert "--monitor new" in shell.run("monitors", "update", "old", "--name", "new")
    assert "--monitor" not in shell.run("monitors", "update", "new", "--grace", "5m")


def test_jobs_selected_by_tag_cannot_get_one_name(shell):
    assert "one job" in shell.run("jobs", "update", "--tag", "a", "--name", "b", status=2)


def create_channel(shell, name):
    shell.write(f'{{kind: webhook, settings: {{url: "http://127.0.0.1:{shell.port}/"}}}}')
    shell.run("channels", "set", name, str(shell.path))


def test_deleting_a_channel_asks_at_a_terminal_and_warns_about_the_only_one(shell):
    create_channel(shell, "ops")
    create_channel(shell, "spare")
    status, shown = run_at_terminal("channels", "delete", "spare", answer="y")
    assert (status, "Delete spare?" in shown, "only channel" in shown) == (0, True, False), shown
    status, shown = run_at_terminal("channels", "delete", "ops", answer="n")
    assert (status, "ops is the only channel" in shown) == (1, True), shown
    status, shown = run_at_terminal("channels", "delete", "ops", "--yes")
    assert (status, "Delete ops?" in shown, "only channel" in shown) == (0, False, True), shown


def test_deleting_a_named_channel_needs_a_question_that_lists_its_users_or_force(shell):
    for name in ("ops", "spare"):
        create_channel(shell, name)
        shell.write(f"{{channels: [{name}], when: {{tags: [{name}]}}}}")
        shell.run("rules", "set", f"to-{name}", str(shell.path))
    assert "--force" in shell.run("channels", "delete", "ops", "--yes", status=5)
    status, shown = run_at_terminal("channels", "delete", "ops", answer="y")
    assert (status, "named by rule to-ops" in shown.partition("Delete ops?")[0]) == (0, True), shown
    shell.run("monitors", "create", "dump", "--every", "1d", "--channel", "spare")
    shell.run("channels", "delete", "spare", "--force")
    assert "there is no channel 'spare'" in shell.run("monitors", "show", "dump")
    assert "to-spare: the channel 'spare' no longer exists" in shell.run("rules", "list")


def test_a_script_deletes_the_only_channel_without_a_word_more(shell):
    create_channel(shell, "ops")
    assert shell.run("channels", "delete", "ops") == "deleted ops\n"
