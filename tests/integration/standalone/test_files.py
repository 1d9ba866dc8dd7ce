"""The runner's file together with those in ``runner.d``."""

import os

import pytest

from tests.integration.standalone.programs import run
from tocsin.standalone.runner.config import MAX_COMMANDS
from tocsin.standalone.runner.files import ConfigFiles

pytestmark = pytest.mark.needs("linux")

LEFTOVERS = ("a.toml~", "a.toml.dpkg-old", "a.toml.rpmnew", ".a.toml.swp", ".#a.toml", "README")


def commands(*names, script="true"):
    return "".join(f"commands.{name}.script = '{script}'\n" for name in names)


@pytest.fixture
def files(tmp_path):
    (tmp_path / "runner.d").mkdir(mode=0o755)
    (tmp_path / "runner.toml").write_text(commands("main"))
    return ConfigFiles(tmp_path / "runner.toml")


def write(files, **texts):
    for name, text in texts.items():
        (files.directory / f"{name}.toml").write_text(text)
    assert files.reload()
    return {name: command.script for name, command in files.config.commands.items()}


def test_files_are_added_changed_and_removed_and_leftovers_are_ignored(files):
    for name in LEFTOVERS:
        (files.directory / name).write_text(commands("old"))
    assert write(files, a=commands("one")) == {"main": "true", "one": "true"}
    assert not files.reload()
    assert write(files, a=commands("one", script="false"))["one"] == "false"
    (files.directory / "a.toml").unlink()
    assert (write(files), files.errors) == ({"main": "true"}, {})
    assert len(files.ignored()) == len(LEFTOVERS)


@pytest.mark.parametrize(
    ("text", "mode", "reason"),
    [
        ("commands.one.scrip = 'x'", 0o644, "commands.one.scrip: unknown key"),
        (commands("one", "two"), 0o666, "chmod go-w"),
        ("servers = ['https://example.com']", 0o644, "servers: belongs in"),
        (commands("other"), 0o644, "b.toml has a command of that name too"),
        (commands(*range(MAX_COMMANDS)), 0o644, "with this file there are 2,002"),
    ],
    ids=["key", "mode", "servers", "duplicate", "limit"],
)
def test_a_rejected_file_keeps_its_commands_and_affects_no_other(files, text, mode, reason):
    before = write(files, a=commands("one"), b=commands("other"))
    (files.directory / "a.toml").chmod(mode)
    assert write(files, a=text) == before
    assert reason in files.errors[f"{files.directory}/a.toml"]
    assert write(files, c=commands("new")) == before | {"new": "true"}
    assert len(files.errors) == 1


def test_a_mistake_in_one_command_blocks_no_other_of_its_file_even_after_a_restart(files, tmp_path):
    files.keep_copy(tmp_path)
    write(files, a="secret_env = ['TOKEN']\n" + commands("first", "second", "removed"))
    mistake = "commands.first.scrip = 'x'\n"
    expected = {"main": "true", "first": "true", "second": "edited"}
    assert write(files, a=mistake + commands("second", script="edited")) == expected
    expected["new"] = "true"
    assert write(files, a="commands.second.argv = 1\n" + mistake + commands("new")) == expected
    restarted = ConfigFiles(files.path)
    restarted.restore(tmp_path)
    assert (write(restarted), restarted.config.secret_env) == (expected, ("TOKEN",))
    (error,) = restarted.errors.values()
    assert error.startswith("commands.second.argv: must be")
    assert "commands.first.scrip: unknown key" in error


def test_a_command_moves_between_files_in_any_order(files):
    write(files, b=commands("one"))
    assert write(files, a=commands("one", script="moved"))["one"] == "true"
    assert (write(files, b="")["one"], files.errors) == ("moved", {})


def test_a_directory_that_others_can_write_adds_nothing(files):
    before = write(files, a=commands("one"))
    files.directory.chmod(0o777)
    assert write(files, b=commands("two")) == before
    assert "chmod go-w" in files.errors[str(files.directory)]


def test_a_pipe_and_a_broken_link_are_reported(files):
    os.mkfifo(files.directory / "pipe.toml")
    (files.directory / "link.toml").symlink_to("missing")
    assert write(files) == {"main": "true"}
    assert sorted(files.errors.values()) == ["No such file or directory", "not a regular file"]


@pytest.mark.needs("python39")
def test_a_restart_with_a_rejected_file_keeps_the_previous_commands(host, node):
    host.define(backup="echo old")
    host.start([node.url], node.key).wait_for_log("runner.connected")
    host.kill()
    host.config.write_text("[commands.backup]\nscrip = 'echo new'")
    (folder := host.folder / "runner.d").mkdir(mode=0o755)
    (folder / "app.toml").write_text(commands("app"))
    (folder / "app.toml.dpkg-old").write_text(commands("app"))
    host.restart().wait_for_log("commands.backup.scrip: unknown key")
    backup, app = node.offer("backup"), node.offer("app")
    assert (backup.wait()["exit_code"], backup.output, app.wait()["exit_code"]) == (0, "old\n", 0)
    assert node.polls[0]["config_error"] == ""
    assert "runner.toml: commands.backup.scrip: unknown key" in node.polls[-1]["config_error"]
    checked = run(host.program, "runner", "--config", host.config, "--check")
    assert checked.returncode == 2
    assert "app.toml.dpkg-old is ignored" in checked.stdout
