"""Detection of shell conditions in crontab lines (``test … &&``) that cause false alerts."""

import re

from tocsin.importers.discovery.rewrite import split_cron_stdin

_CONDITIONS = re.compile(
    r"(?:(?:\[\[?|(?:/usr/bin/)?test|\(\(|expr|command -v) (?:[^&|;]|(?<=>)&)*&& *)+"
)
_READS_DATE = re.compile(r"(?:\$\(|`) *(?:\w+=\S+ )?(?:/usr)?(?:/bin/)?date\b")
_OTHER_OPERATOR = re.compile(r"\|\||;|(?<![&>])&(?![&>])")
_NONBLOCKING_LOCK = re.compile(r"\bflock(?: -\S+){0,3} (?:-[a-mo-z]*n|--nb|--non)")
_LOCK_SUCCEEDS = re.compile(r"(?:-E|--conflict-exit-code)[ =]?0")


def adapt_shell_conditions(command: str) -> tuple[str, tuple[str, ...]]:
    """Return a cron command adjusted for monitoring, and warnings about its shell conditions.

    A leading date test acts as part of the schedule, so it is rewritten to exit with 0 when false.
    Other tests still fail the run, because a missing program or mount usually deserves an alert.
    """
    warnings = []
    script = split_cron_stdin(command)[0]
    match = _CONDITIONS.match(script)
    if "/run/systemd/system" in script:
        warnings.append(
            "it does nothing on a machine with systemd; monitor its timer instead (tocsin "
            "discover --all)"
        )
    elif match:
        condition = match[0].rstrip().removesuffix("&&").rstrip()
        only_dates = all(map(_READS_DATE.search, condition.split("&&")))
        if only_dates and not _OTHER_OPERATOR.search(script, match.end()):
            command = f"{condition} || exit 0; {command[match.end() :]}"
            warnings.append("the new line reports success when its date test is false")
        else:
            warnings.append(
                f"it can report a failure when '{condition}' is false; if that is normal, replace "
                "the && after it with '|| exit 0;'"
            )
    if _NONBLOCKING_LOCK.search(script) and not _LOCK_SUCCEEDS.search(script):
        warnings.append(
            "it reports a failure when flock finds the lock taken; if that is normal, add -E 0"
        )
    return command, tuple(warnings)
