"""Every command's `--help` fits a screen, and its `--help-all` leaves nothing out."""

import re
import shlex
from contextlib import closing

import pytest
import typer

from tests.support.processes.process import Tocsin
from tocsin.cli.common.help_summaries import SUMMARIES
from tocsin.cli.host.serve import build_serve_command
from tocsin.cli.main import app, run

LINES, COLUMNS = 40, 80


def walk(command, path=()):
    yield " ".join(path), command
    for name, subcommand in getattr(command, "commands", {}).items():
        yield from walk(subcommand, (*path, name))


COMMANDS = dict(walk(typer.main.get_command(app))) | {"serve": build_serve_command()}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """A server that may call nothing, because the examples name other hosts."""
    env = {"TOCSIN_EGRESS_DENY": "*"}
    with closing(Tocsin(tmp_path_factory.mktemp("server"), env=env)) as node:
        yield node.start()


@pytest.fixture
def show(capfd, monkeypatch):
    monkeypatch.setenv("COLUMNS", str(COLUMNS))

    def show(path, option):
        assert run([*path.split(), option]) == 0
        return capfd.readouterr().out

    return show


def examples(text):
    """The words of each example, split where the shell would start another program."""
    block = text.partition("\nExamples:\n")[2].partition("\n\n")[0].replace("\\\n", "")
    return [shlex.split(line) for line in re.split(r"\n(?=  \S)", block)]


@pytest.mark.slow
def test_every_help_fits_a_screen(show):
    shown = {path: show(path, "--help").splitlines() for path in COMMANDS}
    too_long = {path: len(lines) for path, lines in shown.items() if len(lines) > LINES}
    assert too_long == {}, "add a summary to cli/common/help_summaries.py"
    assert [line for lines in shown.values() for line in lines if len(line) > COLUMNS] == []


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--help", "--help-all"])
def test_every_help_has_the_same_layout_and_no_python_types(show, option):
    for path in COMMANDS:
        text = show(path, option)
        assert text.startswith(f"Usage: tocsin {path}".strip()), path
        assert not re.search(r"╭|<(str|int|float|bool|path|list)|\.\.\.}|\\\[", text), path


@pytest.mark.slow
@pytest.mark.parametrize("path", SUMMARIES)
def test_help_all_has_the_rest(show, path):
    assert f"{path} --help-all'" in show(path, "--help")
    command = COMMANDS[path]
    options = [param for param in command.params if param.param_type_name == "option"]
    names = {option.opts[0] for option in options if not option.hidden}
    names |= getattr(command, "commands", {}).keys()
    assert names - set(re.findall(r"[\w-]+", show(path, "--help-all"))) == set()


def test_a_group_names_all_its_commands_except_those_that_another_has_replaced(show):
    left_out = {
        f"{path} {name}".strip()
        for path in (*SUMMARIES, "silences")
        for name in getattr(COMMANDS[path], "commands", {})
        if name not in re.findall(r"[\w-]+", show(path, "--help"))
    }
    assert left_out == {
        *("discover", "jobs apply", "jobs import"),
        *("monitors apply", "monitors import", "monitors import-healthchecks"),
    }


@pytest.mark.slow
def test_no_help_says_execution_or_mute(show):
    for path in COMMANDS:
        if not re.search("executions|mute", path):
            assert not re.search(r"(?i)\b(executions?|mute[sd]?)\b", show(path, "--help")), path


def test_help_all_is_accepted_where_nothing_is_left_out(show):
    assert show("jobs list", "--help-all") == show("jobs list", "--help")


@pytest.mark.parametrize("path", SUMMARIES)
def test_examples_use_existing_commands_and_options(show, path):
    for example in examples(show(path, "--help")):
        words = example[example.index("tocsin") + 1 :]
        command = COMMANDS.get(" ".join(words[:2])) or COMMANDS[words[0]]
        known = {"--", "--help"}.union(*(param.opts for param in command.params))
        own = words[: words.index("--")] if "--" in words else words
        assert {word for word in own if word.startswith("--")} <= known


@pytest.mark.slow
def test_the_server_accepts_the_examples_that_define_something(shell, show):
    shell.write("made-up")
    shell.run("secrets", "set", "CLIENT_SECRET", "--file", str(shell.path))
    settings = ("--set", "token=xoxb-1", "--set", "channel=#ops")
    shell.run("channels", "create", "slack", "--kind", "slack", *settings)
    for path in (
        *("jobs create", "jobs preview", "monitors create", "channels create", "channels set"),
        *("rules set", "silences set", "boards set", "credentials set"),
    ):
        for words in examples(show(path, "--help")):
            if words[0] == "echo":
                shell.write(words[1])
                shell.run(*words[4:-1], str(shell.path))
            elif words[2] != "test":
                shell.run(*words[1:])
