"""The entry point of the standalone zip archive."""

from __future__ import annotations

import os
import sys

USAGE = """\
Usage: tocsin exec --monitor NAME [OPTIONS] -- COMMAND
       tocsin runner [OPTIONS]
       tocsin runner setup --server URL --token TOKEN
       tocsin runner adopt [--undo] [CRONTAB...]
       tocsin watch host --server URL --key KEY
       tocsin --version

  exec     Run a command, and report its start and its end to a monitor.
  runner   Run the commands of jobs on this host; setup installs it, and adopt
           moves the crontabs to it.
  watch    Monitor this host's crontabs and timers, without editing them.

All accept --help. The other commands are in the tocsin package.
"""

EXEC_USAGE = """\
Usage: tocsin exec --monitor NAME [OPTIONS] -- COMMAND

Run a command, and report its start and its end to a monitor. Status 0 is a
success whatever the output says, unless a bound or a keyword checks it.

  --monitor NAME         Name or id of the monitor.
  --cron EXPR            Expected schedule. Creates or updates the monitor.
  --oncalendar EXPR      The same as a systemd OnCalendar expression.
  --every DURATION       Expected interval. Creates or updates the monitor.
  --timezone, --tz ZONE  Time zone of the schedule. Default: this machine's.
  --grace DURATION       How late the start may be.
  --expect BOUND         Fail unless a number in the output meets this bound,
                         such as 'rows>=1'. Repeatable, like the next three.
  --usual NAME           Warn if this number is far from its usual values.
  --failure-keyword TEXT Output that marks a failure.
  --success-keyword TEXT Output that marks a success.
  --success-codes CODES  Exit codes to report as success besides 0.
  --no-output            Do not report the command's output.
  --no-background        Leave no process behind to retry undelivered reports.
  --send-kept            Send undelivered reports and exit.
  --server URL           URL of the server, instead of $TOCSIN_SERVER.
  --key KEY              API key, instead of $TOCSIN_KEY or the saved one.
  --namespace NAME       Namespace, instead of $TOCSIN_NAMESPACE.
"""

_HELP = {"-h", "--help", "--help-all"}
_GLOBAL_OPTIONS = {"--server", "--key", "--namespace"}


def main(version: str) -> None:
    """Run the command line of this process and exit."""
    try:
        _run(version)
    except (ImportError, AttributeError) as error:
        from tocsin.standalone.windows import exit_if_posix_is_missing

        exit_if_posix_is_missing(error)
        raise


def _run(version: str) -> None:
    args, leading = sys.argv[1:], []
    while args and args[0].partition("=")[0] in _GLOBAL_OPTIONS:
        count = 1 if "=" in args[0] else 2
        leading += args[:count]
        del args[:count]
    name, rest = args[:1], [*leading, *args[1:]]
    if name == ["runner"]:
        from tocsin.standalone.runner.main import main as run_runner

        if args[1:2] in (["setup"], ["adopt"]):
            rest = [args[1], *leading, *args[2:]]
        sys.exit(run_runner(rest, version))
    if args[:2] == ["watch", "host"]:
        from tocsin.standalone.watch.command import main as watch_host

        sys.exit(watch_host([*leading, *args[2:]]))
    if name == ["exec"]:
        from tocsin.standalone.exec.options import parse_args
        from tocsin.standalone.exec.wrapper import run

        if options := parse_args(rest):
            os._exit(run(options))
    if name in (["--version"], ["version"]):
        print(f"tocsin {version}")
        return
    wants_help = bool(_HELP.intersection(args[1:] if name == ["exec"] else name))
    print(
        EXEC_USAGE if name == ["exec"] else USAGE, end="", file=None if wants_help else sys.stderr
    )
    sys.exit(0 if wants_help else 2)
