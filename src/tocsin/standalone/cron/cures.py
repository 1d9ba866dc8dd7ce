"""Why the exit status of a line misleads, and how to change the line so that it does not.

The watcher, ``runner adopt``, ``runner --check``, ``discover``, ``import``, ``exec`` and the server
take their advice from here. Monitors with the same cure share a warning, so a cure has nothing of a
single line in it.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import NamedTuple

from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.shells import SHELLS, is_script, script_for
from tocsin.standalone.cron.statuses import MAX_LENGTH, Meaning, analyze

_BEFORE = "hides a failure of the command before it"
_HIDDEN = {
    "|": (f"its '|' {_BEFORE}", "Begin the line's command with 'set -o pipefail;'."),
    ";": (
        f"its ';' {_BEFORE}",
        "Join the line's commands with && instead of ';', from the work on: a start ping or a "
        "clean-up before it may fail. In a loop, put '|| exit' after the work.",
    ),
    "||": (
        f"its '||' {_BEFORE}",
        "Keep the failure: change 'work || other' to 'work || { other; exit 1; }'.",
    ),
    "if": (
        "its 'if' hides a failure of the command that it tests",
        "End the branch for a failure with 'exit 1'.",
    ),
    "&": (
        "its '&' leaves the work in the background",
        "Remove the '&'. Cron does not wait for one job before it starts another.",
    ),
    "&>": (
        "its shell reads '&>' as '&', and leaves the work in the background",
        "Write '> FILE 2>&1' instead of '&> FILE', or '>> FILE 2>&1' instead of '&>> FILE'.",
    ),
    "-E 0": ("its 'flock -E 0' hides a lock that is never released", ""),
    "$(": (
        "its '$(...)' keeps the output of the work, but not its status",
        "Keep the status: write 'out=$(work); s=$?; other \"$out\"; exit $s'.",
    ),
    "setsid": ("its 'setsid' may not wait for the work", "Write 'setsid -w' instead."),
    "systemd-run": (
        "its 'systemd-run' does not wait for the work",
        "Write 'systemd-run --wait' instead, without --no-block or an --on-... option.",
    ),
    "curl": (
        "its 'curl' exits with 0 even if the server responds with an error",
        "Add -f to curl, as in 'curl -fsS URL'.",
    ),
    "| head": (
        f"its '| head' {_BEFORE}",
        "Accept the line as it is: with pipefail, a healthy run could fail when head exits.",
    ),
    "|| &": (
        "it starts its program in the background if its test is false",
        "Accept the line as it is: in the foreground, a daemon would be a run that never ends.",
    ),
}
_FILTER = re.compile(r"(?<!\|)\|&? *(?:/usr)?(?:/bin/)?[ef]?grep (?!-[A-Za-z]*q|--quiet)")
FILTER_CURE = "'| { grep ... || true; }'"
"""Grep exits with 1 if it prints nothing, which pipefail cannot tell from a failure of the work."""
_GUARDS = {
    "lock": ("it reports a failure when its lock is taken", ""),
    "test": (
        "it reports a failure when its test is false",
        "If that is normal, write 'test || exit 0; work'.",
    ),
    "search": (
        "it reports a failure when grep finds nothing",
        "If that is normal, write '{ grep ... || true; }'.",
    ),
}


class Doubt(NamedTuple):
    """Why a run has no result or a misleading one, and what the user can do about that."""

    reason: str
    cure: str | None = None

    def describe(self) -> str:
        """Return both as one text without a final full stop, like other warnings."""
        return f"{self.reason}. {self.cure or ''}".rstrip(". ")


class Cures(NamedTuple):
    """The cures that depend on what runs the line."""

    lock: str
    bash: str
    """For a pipeline in a shell that has no ``pipefail``."""


WATCHED_LOCK = (
    "Write 'flock -E 75' instead. A run that finds an earlier one still going is then skipped."
)
WRAPPED_LOCK = "Put flock before tocsin exec, so that a run without the lock reports nothing."
JOB_CURES = Cures(
    lock='If the lock only prevents overlapping runs, give the job overlap = "skip" in its place.',
    bash="Set its shell to /bin/bash, and begin the line with 'set -o pipefail;'.",
)
EXEC_CURES = JOB_CURES._replace(lock=WRAPPED_LOCK)


def crontab_cures(setting: str, lock: str) -> Cures:
    """Return the cures for a line of a crontab whose ``SHELL`` is ``setting``."""
    bash = script_for("/bin/bash") if is_script(setting) else "/bin/bash"
    return Cures(
        lock,
        f"Put SHELL={bash} above the line, and begin its command with 'set -o pipefail;'. "
        "The lines below it then use bash too.",
    )


@lru_cache(maxsize=2_000)
def _analyze(command: str, shell: str, sh: str) -> Meaning:
    return analyze(command, shell, sh)


class Reading(NamedTuple):
    """A line, with the shells that run it; see ``analyze``."""

    command: str
    shell: str
    sh: str = "/bin/sh"

    @property
    def meaning(self) -> Meaning:
        """What its statuses mean."""
        return _analyze(*self)

    def explain_hiding(self, cures: Cures) -> Doubt | None:
        """Return why it may exit with 0 although its work has failed."""
        if not (operator := self.meaning.hidden_by):
            return None
        reason, cure = _HIDDEN[operator]
        if operator == "|":
            cure = self._find_pipe_cure(cures) or cure
            if _FILTER.search(self.command):
                cure += (
                    f" If grep only filters the output, also change '| grep ...' to {FILTER_CURE}."
                )
        # With &&, the next command would miss the failures.
        elif operator == ";" and "$?" in self.command:
            cure = "Keep the status: change 'work; other $?' to 'work; s=$?; other $s; exit $s'."
        return Doubt(reason, cure or cures.lock)

    def explain_guard(self, cures: Cures) -> Doubt | None:
        """Return why it may exit with 1 although nothing has failed."""
        guard = self.meaning.guard
        # The cure for the pipeline already covers its grep.
        if not guard or (self.has_filter and self.meaning.hidden_by == "|"):
            return None
        reason, cure = _GUARDS[guard]
        return Doubt(reason, cure or cures.lock)

    @property
    def has_filter(self) -> bool:
        """Whether its status 1 may come from a ``grep`` that only filters the output."""
        return self.meaning.guard == "search" and bool(_FILTER.search(self.command))

    def _find_pipe_cure(self, cures: Cures) -> str:
        if self._replace(command=f"set -o pipefail; {self.command}").meaning.hidden_by == "|":
            return (
                "Begin the quoted text after -c with 'set -o pipefail;', and have bash run it: "
                "write 'bash -c' instead of 'sh -c' or of flock's '-c', "
                "or add '-s /bin/bash' to su."
            )
        return "" if basename(self.shell) in {"bash", "zsh"} else cures.bash


def find_single_line(text: str, shell: str) -> str:
    """Return a job's shell text if it is one line for a POSIX shell, and otherwise nothing.

    Several lines are a script, whose functions and here-documents ``analyze`` cannot follow.
    """
    line = text.replace("\\\n", "").strip()
    is_line = "\n" not in line and len(line) <= MAX_LENGTH
    return line if is_line and basename(shell) in SHELLS else ""
