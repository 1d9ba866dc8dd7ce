"""Detection of shell conditions in crontab lines (``test … &&``) that cause false alerts."""

import re

from tocsin.importers.shell.lists import split_list
from tocsin.standalone.cron.lines import split_cron_stdin
from tocsin.standalone.cron.shells import SHELLS
from tocsin.standalone.cron.statuses import LEADING_TEST, fails_if_locked

SKIP_IF_FALSE = "|| exit $(($? > 1))"
"""Ends a script with success if the test before it is false, and with a failure if it is broken."""

_READS_DATE = re.compile(r"(?:\$\(|`) *(?:\w+=\S{1,200} )?(?:/usr)?(?:/bin/)?date\b")


def adapt_shell_conditions(command: str, shell: str) -> tuple[str, tuple[str, ...]]:
    """Return a cron command adjusted for monitoring, and warnings about its shell conditions.

    A leading date test acts as part of the schedule, so it is rewritten to exit with 0 when false.
    Other tests still fail the run, because a missing program or mount usually deserves an alert.
    """
    warnings = []
    script = split_cron_stdin(command)[0]
    if "/run/systemd/system" in script:
        warnings.append(
            "it does nothing on a machine with systemd; monitor its timer instead (tocsin "
            "discover --all)"
        )
    elif LEADING_TEST.match(script) and "&&" in script:
        # Crons disagree about two backslashes, and so about the quoting after them.
        is_parsable = shell.rpartition("/")[2] in SHELLS and "\\\\" not in script
        command, warning = _adapt_leading_tests(
            command, split_list(script) if is_parsable else None
        )
        warnings.append(warning)
    if fails_if_locked(script):
        warnings.append(
            "it reports a failure when flock finds the lock taken; if that is normal, add -E 0"
        )
    return command, tuple(filter(None, warnings))


def _adapt_leading_tests(command: str, operators: list[tuple[int, str]] | None) -> tuple[str, str]:
    advice = "if that is normal, replace the && after it with '|| exit 0;'"
    if operators is None:
        return command, f"it can report a failure when its test is false; {advice}"
    tests, end = [], 0
    for position, operator in operators:
        if operator != "&&" or not LEADING_TEST.match(command, end):
            break
        tests.append(command[end:position])
        end = position + len(operator)
    if not tests:
        return command, ""
    condition, rest = command[: end - 2], command[end:].lstrip(" \t")
    if (
        all(map(_READS_DATE.search, tests))
        and all(operator == "&&" for _, operator in operators)
        and rest[:1] not in "#%"
    ):
        space = "" if condition.endswith(" ") else " "
        return (
            f"{condition}{space}{SKIP_IF_FALSE}; {rest}",
            "the new line reports success when its date test is false",
        )
    return command, f"it can report a failure when '{condition.strip()}' is false; {advice}"
