"""The date tests of crontab lines, and the warnings about lines whose exit status misleads."""

import re

from tocsin.importers.shell.lists import split_list
from tocsin.standalone.cron.cures import Cures
from tocsin.standalone.cron.lines import split_cron_stdin
from tocsin.standalone.cron.shells import SHELLS
from tocsin.standalone.cron.statuses import is_test
from tocsin.standalone.watch.cron_results import read_on_host

SKIP_IF_FALSE = "|| exit $(($? > 1))"
"""Ends a script with success if the test before it is false, and with a failure if it is broken."""

_READS_DATE = re.compile(r"(?:\$\(|`) *(?:\w+=\S{1,200} )?(?:/usr)?(?:/bin/)?date\b")


def adapt_shell_conditions(command: str, shell: str, cures: Cures) -> tuple[str, tuple[str, ...]]:
    """Return a cron command adjusted for monitoring, and warnings about its exit status.

    A leading date test acts as part of the schedule, so it is rewritten to exit with 0 when false.
    Other tests still fail the run, because a missing program or mount usually deserves an alert.
    """
    if "/run/systemd/system" in split_cron_stdin(command)[0]:
        return command, (
            "it does nothing on a machine with systemd; monitor its timer instead (tocsin "
            "discover --all)",
        )
    adapted = _adapt_date_tests(command, shell)
    notes = []
    if adapted != command:
        notes.append("the new line reports success when its date test is false")
    reading = read_on_host(split_cron_stdin(adapted)[0], shell)
    doubts = reading.explain_hiding(cures), reading.explain_guard(cures)
    return adapted, (*notes, *(doubt.describe() for doubt in doubts if doubt))


def _adapt_date_tests(command: str, shell: str) -> str:
    script = split_cron_stdin(command)[0]
    # Crons disagree about two backslashes, and so about the quoting after them.
    if shell.rpartition("/")[2] not in SHELLS or "\\\\" in script or not _READS_DATE.search(script):
        return command
    operators = split_list(script) or []
    tests, end = [], 0
    for position, operator in operators:
        if operator != "&&" or not is_test(command[end:position]):
            break
        tests.append(command[end:position])
        end = position + len(operator)
    condition, rest = command[: end - 2], command[end:].lstrip(" \t")
    if (
        tests
        and all(map(_READS_DATE.search, tests))
        and all(operator == "&&" for _, operator in operators)
        and rest[:1] not in "#%"
    ):
        space = "" if condition.endswith(" ") else " "
        return f"{condition}{space}{SKIP_IF_FALSE}; {rest}"
    return command
