"""What the watcher can know about the results of a crontab line, and how it could know more."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.cures import (
    FILTER_CURE,
    WATCHED_LOCK,
    Cures,
    Doubt,
    Reading,
    crontab_cures,
)
from tocsin.standalone.cron.lines import CronLine
from tocsin.standalone.cron.shells import (
    DEFAULT_SHELL,
    PLAIN_PATH,
    is_script,
    real_shell,
    script_for,
)
from tocsin.standalone.cron.statuses import Meaning
from tocsin.standalone.watch.entries import MIN_RUN_LIMIT, Entry

_OPTIONAL_SCRIPTS = (
    re.compile(r"if (?:\[\[?|test) -([xfe]) (/[\w./+-]+)[ \]]*; *then +\2(?: [^;]*)?; *fi\b"),
    re.compile(r"(?:\[\[?|test) ! -([xfe]) (/[\w./+-]+)[ \]]*\|\| *\2(?![\w./+-])"),
)


def find_shell(line: CronLine) -> str:
    """Return a line's ``SHELL``, which may be one of the watcher's scripts."""
    return line.settings.get("SHELL", DEFAULT_SHELL).replace("\0", "")


def read_on_host(command: str, shell: str) -> Reading:
    """Return a command as this host runs it under a ``SHELL``."""
    return Reading(command, os.path.realpath(real_shell(shell)), os.path.realpath(DEFAULT_SHELL))


def find_meaning(command: str, shell: str) -> Meaning:
    """Return what the statuses of a command mean under a ``SHELL`` on this host."""
    return read_on_host(command, shell).meaning


def find_run_limit(line: CronLine) -> str:
    """Return how long a run may always take. A line with a lock expects to overlap."""
    has_lock = find_meaning(line.command, find_shell(line)).lock_status is not None
    return "24h" if has_lock else MIN_RUN_LIMIT


def describe_hiding(command: str, shell: str) -> str:
    """Return a clause to append if a command exits with 0 although its work has failed."""
    doubt = find_hiding(command, shell)
    return f"; {doubt.reason}" if doubt else ""


def find_hiding(command: str, shell: str, cures: Cures | None = None) -> Doubt | None:
    """Return why status 0 proves nothing. Without a shell, the command is a job of anacron."""
    if (not shell or _calls_run_parts(command)) and _run_parts_hides_failures():
        place = "run it from a systemd timer."
        if can_use_script(DEFAULT_SHELL):
            place = f"give it a crontab line, with SHELL={script_for(DEFAULT_SHELL)} above it."
        reason = "this host's run-parts exits with 0 even if a script fails"
        return Doubt(reason, f"Move each of your scripts out of the directory, and {place}")
    if _skips_missing_script(command):
        return Doubt(
            "it skips its script, which is missing or not executable",
            "Restore the script and make it executable, or remove the line.",
        )
    return read_on_host(command, shell).explain_hiding(cures or crontab_cures(shell, WATCHED_LOCK))


def find_guard_advice(command: str, shell: str) -> str | None:
    """Return what to do instead of accepting status 1, if that may come from a filter."""
    if not read_on_host(command, shell).has_filter:
        return None
    return (
        "if grep only filters the output, do not accept this, which would hide failures. "
        f"Write {FILTER_CURE}, and begin with 'set -o pipefail;' under bash"
    )


def _skips_missing_script(command: str) -> bool:
    """Whether a line tests for its own script, and that test is false now."""
    for pattern in _OPTIONAL_SCRIPTS:
        if found := pattern.match(command):
            try:
                mode = Path(found[2]).stat().st_mode
            except OSError as error:  # The line's user may see a file that the watcher cannot.
                return isinstance(error, FileNotFoundError)
            return found[1] == "x" and not mode & 0o111
    return False


def _calls_run_parts(command: str) -> bool:
    """Whether a command calls ``run-parts``."""
    return any(basename(word) == "run-parts" for word in command.split())


def explain_no_result(shell: str) -> Doubt:
    """Return why neither cron nor a script has logged the result of a line."""
    if is_script(shell):
        return Doubt(
            "the script in its SHELL logged no result",
            "If the job was not killed, run the watcher's installation again to repair the script.",
        )
    if is_selinux_enforcing():
        cure = "Run the job from a systemd timer, whose results the watcher always sees."
    elif can_use_script(shell):
        cure = (
            f"Put the line SHELL={script_for(shell)} above the job in its crontab, "
            f"in place of SHELL={shell} if that is there."
        )
    else:
        cure = (
            "Run the watcher's installation again. It prints a SHELL line if root owns the shell."
        )
    return Doubt("this cron logs no results", cure)


def find_missing_scripts(entries: Iterable[Entry]) -> list[str]:
    """Return a problem for each crontab whose ``SHELL`` is a script that this host lacks."""
    scripts = {(entry.place, entry.shell) for entry in entries if is_script(entry.shell)}
    return [
        f"{place}: cron cannot start its jobs, because its SHELL, {script}, is missing; "
        "run the watcher's installation again"
        for place, script in sorted(scripts)
        if not os.access(script, os.X_OK)
    ]


def can_use_script(shell: str) -> bool:
    """Whether a crontab with this ``SHELL`` may be told to name its script."""
    is_installed = PLAIN_PATH.fullmatch(shell) and shutil.which(script_for(shell))
    return bool(is_installed) and not is_selinux_enforcing()


def is_selinux_enforcing() -> bool:
    """SELinux may forbid cron to start the script, and the crontab would then run no job."""
    with suppress(OSError):
        return Path("/sys/fs/selinux/enforce").read_text() == "1"
    return False


def _run_parts_hides_failures() -> bool:
    """Red Hat's is a shell script that always exits with 0. Debian's is a compiled program."""
    with suppress(OSError), Path(shutil.which("run-parts") or "").open("rb") as program:
        return program.read(2) == b"#!"
    return False
