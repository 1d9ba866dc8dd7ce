"""The display of an attempt's details, from a runner or from a deferred target."""

import pytest

from tocsin.cli.executions.logs import _OutputPrinter
from tocsin.cli.jobs.details import print_execution, print_job


@pytest.mark.parametrize(
    ("details", "shown"),
    [
        ({"worker": "db-1", "exit_code": 3, "cpu_ms": 8.0}, "exit status 3"),
        ({"worker": "all runners", "runners": {"db-1": {"signal": "SIGKILL"}}}, "killed by"),
        ({"worker": "db-1", "host": "vm7", "exit_code": 3}, "db-1 (vm7)  exit status 3"),
        ({"worker": "celery-1", "rows": 4711}, "4711"),
        ({"worker": "celery-1", "runners": 4711}, "4711"),
        ({"worker": "celery-1", "peak_memory_bytes": "12 MB"}, "12 MB"),
    ],
)
def test_only_a_runners_details_are_shown_as_a_command_result(capsys, details, shown):
    print_execution({"state": "failed", "attempts": [{"number": 1, "details": details}]})
    assert shown in capsys.readouterr().out


@pytest.mark.parametrize(
    ("details", "shown"),
    [
        ({"worker": "db-1"}, "Attempt 1 running on db-1"),
        ({"worker": "all runners", "runners": {"db-2": {"status": "waiting"}}}, "db-2 waiting"),
    ],
)
def test_a_running_command_shows_its_runners(capsys, details, shown):
    attempt = {"number": 1, "phase": "running", "started_at": None, "details": details}
    print_execution({"state": "claimed", "open_attempt": attempt})
    assert shown in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(
    ("conditions", "on_silence", "shown"),
    [
        (["timeout", "5xx"], "wait", "only if the command could not start"),
        (["exit", "timeout"], "wait", "on exit Overlap"),
        (["exit_status"], "wait", "on exit_status Overlap"),
        (["exit", "command_timeout"], "wait", "on exit, command_timeout Overlap"),
        (["5xx"], "retry", "on silence Overlap"),
    ],
)
def test_a_command_job_shows_only_the_retries_that_apply(capsys, conditions, on_silence, shown):
    target = {"command": "backup", "runner": ["db", "eu"], "all_runners": False}
    retry = {"max_attempts": 3, "factor": 2, "on": conditions}
    print_job({"target": target | {"on_silence": on_silence}, "retry": retry})
    text = " ".join(capsys.readouterr().out.split())
    assert "Runner db, eu Runs on one matching runner" in text
    assert shown in text


@pytest.mark.parametrize(
    ("chunks", "shown"),
    [
        (["start\n\r 1%\r 2%", "\r50%", "\r100%\nend"], "start\n100%\nend\n"),
        (["\x1b[3", "1mred\x1b[0m\r", "\nnext\n"], "red\nnext\n"),
        (["working", "\rdone\n"], "working\ndone\n"),
    ],
)
def test_logs_print_only_the_last_state_of_a_progress_bar(capsys, chunks, shown):
    printer = _OutputPrinter()
    for text in chunks:
        printer.print([{"omitted": 0, "attempt": 1, "text": text}])
    printer.end_line()
    assert capsys.readouterr().out == shown
