"""The command line passes on the warning about shell text that hides its failures."""

import json

import pytest

from tests.cli.importers.importing import convert_fixture, move_fixture, runner_file_fixture  # noqa: F401

FILE = """\
owner: shop
jobs:
  - name: dump
    schedule: {every: 30d}
    target: {command: pg_dump | gzip, shell: /bin/sh, runner: [db]}
"""
HIDES = "its '|' hides a failure"


@pytest.mark.slow
def test_a_plan_warns_when_it_saves_the_job_beside_its_other_warnings(shell):
    shell.write(FILE)
    for output in (shell.apply("--check", status=7), shell.apply()):
        assert " ".join(output.split()).count(HIDES) == 1
        assert "no runner has" in output
    assert "hides" not in shell.apply("--check")
    shell.write(FILE.replace("30d", "31d"))
    assert " ".join(shell.apply().split()).count(HIDES) == 1


def test_an_update_warns(shell):
    shell.write(FILE)
    shell.apply()
    assert HIDES in " ".join(shell.run("jobs", "update", "dump", "--every", "31d").split())


def test_an_imported_line_gets_the_cure_for_a_job(move):
    result = move("@daily pg_dump | gzip\n@daily flock -n /run/lock work\n")
    assert "Set its shell to /bin/bash" in result.text
    assert 'overlap = "skip" in its place' in result.text


def test_a_line_that_becomes_a_monitor_gets_the_cure_for_a_crontab(convert):
    assert "Put SHELL=/bin/bash above the line" in convert("@daily pg_dump | gzip\n").text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_script_is_read_from_a_file_and_needs_no_shell(shell, tmp_path, encoding):
    file = tmp_path / "dump.sh"

    def save(verb, text, *options):
        file.write_text(text, encoding=encoding, newline="\r\n")
        shell.run("jobs", verb, "dump", "--script", str(file), *options)
        target = json.loads(shell.run("jobs", "show", "dump", "--json"))["target"]
        assert target["command"] == text
        return target["shell"]

    script = "#!/usr/bin/env bash\nset -eo pipefail\necho é\n"
    assert save("create", script, "--every=30d", "--runner=db") == "/bin/bash"
    assert save("update", "#!/usr/bin/perl -w\nprint 1;\n") == "/usr/bin/perl"
    assert save("update", script, "--shell=/bin/zsh") == "/bin/zsh"
    assert save("update", "date\n") == "/bin/zsh"
    both = shell.run("jobs", "update", "dump", "--script", str(file), "--command=a", status=2)
    assert "either --script or --command" in both


HIDING = "pg_dump shop | gzip > dump.gz\nupload dump.gz\n"
CREATE = ("jobs", "create", "dump", "--every=30d", "--runner=db")


@pytest.mark.parametrize(
    ("script", "options", "is_refused"),
    [
        pytest.param(HIDING, [], True, id="nobody has chosen to go on after a failure"),
        pytest.param("pg_dump shop | gzip > dump.gz\n", [], True, id="a single pipe hides one too"),
        pytest.param(f"#!/bin/bash\nset -eo pipefail\n{HIDING}", [], False, id="the first cure"),
        pytest.param(HIDING, ["--shell=/bin/sh"], False, id="the second cure"),
        pytest.param(f"#!/bin/sh\n{HIDING}", [], False, id="a #! line is a choice, and warns"),
        pytest.param("set -e\ndump\nupload\n", [], False, id="it hides nothing"),
    ],
)
def test_a_script_without_an_interpreter_is_refused_if_it_hides_failures(
    shell, tmp_path, script, options, is_refused
):
    (file := tmp_path / "dump.sh").write_text(script)
    output = shell.run(*CREATE, f"--script={file}", *options, status=2 if is_refused else 0)
    cures = ("#!/bin/bash", "set -eo pipefail", "--shell /bin/sh")
    assert all(cure in " ".join(output.split()) for cure in cures) == is_refused
    assert ("dump" in shell.run("jobs", "list").split()) != is_refused


def test_an_update_keeps_a_chosen_shell_but_not_that_of_a_removed_first_line(shell, tmp_path):
    (file := tmp_path / "dump.sh").write_text(f"#!/bin/bash\nset -eo pipefail\n{HIDING}")
    shell.run(*CREATE, f"--script={file}")
    file.write_text(HIDING)
    update = ("jobs", "update", "dump", f"--script={file}")
    assert "hides failures" in " ".join(shell.run(*update, status=2).split())
    shell.run(*update, "--shell=/bin/sh")
    shell.run(*update)
