"""The script that a crontab names as its ``SHELL``, and what it leaves for the watcher.

It logs one message when its job ends, with its own process id and the exit status. Cron has logged
that process id with the command, and the journal adds the sender's user id. So the message needs
no key, contains no command, and waits in the journal while the watcher is stopped.

Output does not go into the journal, which other users may read and a syslog daemon may forward.
It goes into a file that only the job's user and root can read.

The script runs in ``/bin/sh``. Debian's drops variables whose names are invalid in a shell, such as
``my.option``, so the job lacks them even if its own shell is bash. The script passes signals on to
the job, but cannot do that for KILL. A job that a signal ends has the status 128 plus its number.
"""

from __future__ import annotations

import os
import re
import shutil
import stat
from contextlib import suppress
from typing import NamedTuple

from tocsin.standalone.runner.failure import Failed, run_program

IDENTIFIER = "tocsin-shell"
OUTPUT_DIRECTORY = "/var/spool/tocsin-output"
MAX_OUTPUT = 10_000
MAX_LINES = 50

_PROGRAMS = ("env", "logger", "mkfifo", "mktemp", "rm", "setsid", "sleep", "tail", "tee")
_MESSAGE = re.compile(r"pid=(\d{1,9}) status=(\d{1,3})(?: output=(\w{1,32}))?", re.ASCII)

_HEAD = """\
#!/bin/sh
# Runs a crontab's jobs in {shell}. 'tocsin watch host' writes this file.
# Do not delete it while a crontab names it, or cron cannot start that crontab's jobs.
export SHELL={shell}
# If a crontab sets SHELLOPTS and sh is bash, this script's POSIX mode would be passed on in it.
case ${{BASH_VERSION:+$SHELLOPTS}} in *errexit* | *nounset* | *pipefail*) set +o posix ;; esac
if [ "${{1-}}" = --job ]; then
    set -- -c "$tocsin_job"
    tocsin_job=started
fi
"""
_ONLY_START = """\
unset tocsin_job
exec {shell} "$@"
"""
# The variables have a prefix, because the job would see a change to one that its crontab sets.
_REPORT = """\
if [ "${{tocsin_job-}}" != started ]; then
    for tocsin_program in {programs}; do
        [ -x "$tocsin_program" ] || exec {shell} "$@"
    done
    [ $# = 2 ] && [ "$1" = -c ] || exec {shell} "$@"
    # A job that looks for its own command with pgrep must not find it in this process.
    tocsin_job=$2 exec /bin/sh "$0" --job
fi
unset tocsin_job

# 3, 4 and 5 are the job's input and output. Nothing from this script may end up in cron's mail.
exec 3<&0 4>&1 5>&2 </dev/null >/dev/null 2>&1

# The directory exists only with --output. The job's output then passes through tee.
tocsin_file= tocsin_tee=
if [ -w {output} ] && tocsin_file=$({mktemp} {output}/XXXXXXXXXXXX); then
    tocsin_pipe=$tocsin_file.pipe
    if {mkfifo} -m 600 "$tocsin_pipe" &&
        command exec 6<>"$tocsin_pipe" 7<"$tocsin_pipe" 8>"$tocsin_pipe" 9>"$tocsin_file"
    then
        (
            trap '' HUP INT QUIT TERM USR1 USR2 PIPE XFSZ
            {tee} /dev/fd/6 6>&1 <&7 >&4 | {tail} -c {size} >&9
        ) 3<&- 5>&- 6>&- 8>&- &
        tocsin_tee=$!
        exec 4>&8 5>&8
    fi
    exec 6>&- 7<&- 8>&- 9>&-
    {rm} -f "$tocsin_pipe"
fi

# As under cron, the job leads a session of its own. A shell starts a background command with INT
# and QUIT ignored, which some shells can undo with trap, and the others with env.
(
    trap - INT QUIT
    exec {setsid} {default_signals}{shell} "$@"
) <&3 >&4 2>&5 3<&- 4>&- 5>&- &
tocsin_pid=$!
for tocsin_signal in HUP INT QUIT TERM USR1 USR2; do
    tocsin_kill="kill -s $tocsin_signal --"
    trap "tocsin_again=1; $tocsin_kill -$tocsin_pid || $tocsin_kill $tocsin_pid || :" $tocsin_signal
done
exec 3<&- 4>&- 5>&-

tocsin_again=1
while [ "$tocsin_again" ]; do
    tocsin_again= tocsin_status=0
    wait $tocsin_pid || tocsin_status=$?
done

# Debian's cron mails what has arrived when this script exits. Tee ends with the job, unless a
# background child keeps it going. So wait for it, but only for a second.
tocsin_waits=0
while [ "$tocsin_tee" ] && [ $tocsin_waits -lt 50 ] && kill -0 $tocsin_tee; do
    tocsin_waits=$((tocsin_waits + 1))
    {sleep} 0.02 || :
done

if [ "$tocsin_file" ] && [ $tocsin_status = 0 ]; then
    {rm} -f "$tocsin_file"
    tocsin_file=
fi
tocsin_file=${{tocsin_file:+ output=${{tocsin_file##*/}}}}
{logger} -t {identifier} -p cron.info "pid=$$ status=$tocsin_status$tocsin_file" || :
exit $tocsin_status
"""


class Result(NamedTuple):
    """The message of a script."""

    pid: str
    status: int
    output: str
    """The name of the file with the end of a failed job's output, or empty."""


def render(shell: str, *, reports: bool) -> str:
    """Return the script for a shell. Unless it ``reports``, it only starts that shell."""
    if not reports:
        return (_HEAD + _ONLY_START).format(shell=shell)
    # A crontab may set any PATH.
    paths = {name: shutil.which(name, path="/usr/bin:/bin") or f"/bin/{name}" for name in _PROGRAMS}
    default_signals = [paths["env"], "--default-signal=INT,QUIT"]
    try:
        run_program(*default_signals, "/bin/sh", "-c", ":")
    except (Failed, OSError):  # It came with coreutils 8.31.
        default_signals = []
    return (_HEAD + _REPORT).format(
        shell=shell,
        programs=" ".join(paths.values()),
        default_signals="".join(f"{word} " for word in default_signals),
        identifier=IDENTIFIER,
        output=OUTPUT_DIRECTORY,
        size=MAX_OUTPUT,
        **paths,
    )


def parse_result(text: str) -> Result | None:
    """Return what a message says, if a script can have logged it."""
    found = _MESSAGE.fullmatch(text)
    return Result(found[1], int(found[2]), found[3] or "") if found else None


def take_output(name: str, uid: int) -> str:
    """Return the last lines in a user's output file, and delete it.

    Any user can log any name, and create any file or link there, so the file must be that user's.
    """
    if not name:
        return ""
    path, data = f"{OUTPUT_DIRECTORY}/{name}", b""
    with suppress(OSError), open(path, "rb", buffering=0, opener=_open_plainly) as file:
        info = os.fstat(file.fileno())
        if stat.S_ISREG(info.st_mode) and info.st_uid == uid and info.st_nlink == 1:
            data = file.read(MAX_OUTPUT)
            os.unlink(path)  # noqa: PTH108
    lines = data.decode(errors="replace").replace("\0", "").splitlines()
    # The rest of a line that was cut may be a secret which can no longer be recognized.
    if len(data) == MAX_OUTPUT and len(lines) > 1:
        del lines[0]
    return "\n".join(lines[-MAX_LINES:])


def _open_plainly(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK)
